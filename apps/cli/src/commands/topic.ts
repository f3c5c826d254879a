import type { PauseOptions, TopicInfo, TopicSummary } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { usageFailure } from '../failure.ts';
import type { MessageState } from '../message-content.ts';
import type { Facts } from '../output.ts';
import { type Column, field } from '../terminal/drawing.ts';
import { formatAge, formatBytes, formatCount } from '../units.ts';
import { addDelete, addPurge } from './purge.ts';
import { addSubscriptionCommands, subscriptionFacts, subscriptionsOf } from './subscriptions.ts';
import {
  type LimitOptions,
  addLimitOptions,
  chosenLimitFacts,
  collectKeys,
  limitFacts,
  limitPatchOf,
} from './topic-limits.ts';
import {
  type SettingOptions,
  addSettingOptions,
  isEmpty,
  patchOf,
  settingFacts,
} from './topic-settings.ts';

/** `rrmq topic …` */
export function addTopicCommands(program: RrmqCommand): void {
  const topic = program
    .command('topic')
    .description('create, show and change topics, and subscribe one to another');
  addList(topic);
  addShow(topic);
  addCreate(topic);
  addSet(topic);
  addPause(topic, 'pause', 'refuse new messages, and give none out, until resumed').details(`
Examples:
  $ rrmq topic pause orders
  $ rrmq topic pause orders --only receiving    publishing goes on`);
  addPause(topic, 'resume', 'end a pause').details(`
Examples:
  $ rrmq topic resume orders`);
  addSubscriptionCommands(topic);
  addDelete(topic);
  addPurge(topic);
}

function addList(topic: RrmqCommand): void {
  topic
    .command('ls')
    .description('list topics and what is in them, in the order of their creation')
    .details(`
Into a pipe go the names alone, one a line; -o json and -o jsonl have all
counts. Rates are those of the last minute. rrmq top shows all this live.

Examples:
  $ rrmq topic ls
  $ rrmq topic ls | grep ^order
  $ rrmq topic ls -o json | jq '.[] | select(.stats.dead > 0).name'`)
    .runConnected(async ({ client, output, call }) => {
      const rows: TopicSummary[] = [];
      for await (const each of client.topics.list(call)) rows.push(each);
      await output.records(rows, output.isTable ? columns : columns.slice(0, 1));
      if (rows.length === 0) await output.note('no topics yet: rrmq topic create NAME');
    });
}

const count = (title: MessageState): Column<TopicSummary> => ({
  title,
  text: ({ stats }) => String(stats[title]),
  align: 'right',
});

const columns: readonly Column<TopicSummary>[] = [
  field('name', 'topic'),
  count('ready'),
  count('leased'),
  count('delayed'),
  { ...count('dead'), color: ({ stats }) => stats.dead > 0 && 'red' },
  { title: 'bytes', text: ({ stats }) => formatBytes(stats.bytes), align: 'right' },
  { title: 'in/s', text: ({ stats }) => formatCount(stats.rates.published), align: 'right' },
  { title: 'out/s', text: ({ stats }) => formatCount(stats.rates.acked), align: 'right' },
  {
    title: 'paused',
    text: ({ paused }) => pausedText(paused) ?? '-',
    color: ({ paused }) => (pausedText(paused) === undefined ? 'dim' : 'yellow'),
  },
];

function pausedText({ publishing, receiving }: TopicInfo['paused']): string | undefined {
  if (publishing && receiving) return 'yes';
  if (publishing) return 'publishing';
  return receiving ? 'receiving' : undefined;
}

function addShow(topic: RrmqCommand): void {
  topic
    .command('show <topic>')
    .description('show the settings and counts of a topic, and what goes on in it')
    .details(`
Limits, subscriptions and held-back messages are shown when it has any.

Examples:
  $ rrmq topic show orders
  $ rrmq topic show orders -o json | jq .settings`)
    .runConnected(async (session, name: string) => {
      const info = await session.client.topics.get(name, session.call);
      // Nodes that tell no `onCopied` do not have the call for subscriptions.
      const subscriptions =
        info.settings.onCopied === undefined ? [] : await subscriptionsOf(session, name);
      const value = subscriptions.length === 0 ? info : { ...info, subscriptions };
      await session.output.facts(
        value,
        ['topic', name],
        [
          ...countFacts(info),
          ...settingFacts(info),
          ...chosenLimitFacts(info.settings),
          ...subscriptionFacts(name, subscriptions),
        ],
      );
    });
}

function countFacts({ stats, settings, paused, createdAt, purge, redrive }: TopicInfo): Facts {
  const { heldBack = 0 } = stats;
  // Without limits of its own a topic holds back only what keeps the order of its keys.
  const isLimited = chosenLimitFacts(settings).length > 0;
  const { ready, leased, delayed, dead, discarded, oldestPublishedAt: oldest } = stats;
  const gone = [
    `${discarded.expired} expired`,
    `${discarded.overflow} by overflow`,
    `${discarded.purged} purged`,
  ];
  return [
    ['created', createdAt ?? undefined],
    ['messages', `${ready} ready, ${leased} leased, ${delayed} delayed, ${dead} dead`],
    [
      'held back',
      heldBack > 0 && isLimited ? `${heldBack} of the ready ones, by a limit` : undefined,
    ],
    ['bytes', `${formatBytes(stats.bytes)}, dead letters ${formatBytes(stats.deadBytes)}`],
    ['oldest', oldest === null ? 'none' : formatAge(Date.now() - Date.parse(oldest))],
    ['so far', `${stats.published} published, ${stats.acked} acked, ${stats.failed} failures`],
    ['discarded', gone.join(', ')],
    ['paused', pausedText(paused) ?? 'no'],
    ['purge', purge === undefined ? undefined : `of ${purge.state} goes on`],
    ['redrive', redrive && `to ${redrive.to}: ${redrive.moved} moved, ${redrive.remaining} to go`],
  ];
}

function addCreate(topic: RrmqCommand): void {
  const create = topic
    .command('create')
    .description('create topics, one after another; stops at the first that fails')
    .argument('<name...>', 'names: any text of 1 to 4096 bytes')
    .option('--if-not-exists', 'accept topics that are there already, as they are')
    .option('--dry-run', 'say what would happen, and do nothing');
  addLimitOptions(addSettingOptions(create))
    .details(`
What is not given has its default; rrmq topic show tells all settings.

Examples:
  $ rrmq topic create orders
  $ rrmq topic create orders invoices --if-not-exists
  $ rrmq topic create jobs --lease 2m --max-failures 3 --max-messages 100000
  $ rrmq topic create ticks --ttl 1h --on-expiry discard --overflow drop-oldest
  $ rrmq topic create mails --concurrency 20 --rate 100/1m --key-rate 5/1m`)
    .runConnected(async ({ client, output, call }, names: string[], options: CreateOptions) => {
      const { ifNotExists = false, dryRun = false } = options;
      const limits: object = limitPatchOf(options);
      const list = output.list<{ topic: string; created: boolean }>((row) =>
        output.isForPeople ? `${createdText(row.created, dryRun)} ${row.topic}` : row.topic,
      );
      try {
        const settings = { ...withoutNulls(patchOf(options)), ...limits };
        for (const name of names) {
          const how = { ...call, ifNotExists, dryRun };
          const { created } = await client.topics.create(name, settings, how);
          await list.add({ topic: name, created });
        }
      } finally {
        await list.end();
      }
    });
}

interface CreateOptions extends SetOptions {
  readonly ifNotExists?: true;
}

function createdText(created: boolean, dryRun: boolean): string {
  if (!created) return 'exists already:';
  return dryRun ? 'would create' : 'created';
}

/** What has its default is left out of the settings of a new topic. */
function withoutNulls(patch: object): object {
  return Object.fromEntries(
    Object.entries(patch).flatMap(([name, value]: [string, unknown]) => {
      if (value === null) return [];
      return [[name, typeof value === 'object' ? withoutNulls(value) : value]];
    }),
  );
}

function addSet(topic: RrmqCommand): void {
  const set = topic
    .command('set <topic>')
    .description('change settings of a topic; the others stay')
    .option('--dry-run', 'say what would change, and change nothing');
  addLimitOptions(addSettingOptions(set))
    .option('--remove-exception <key>', 'this key has the limits of all keys again', collectKeys)
    .details(`
The value default brings the default back, none takes a bound away.

Examples:
  $ rrmq topic set orders --lease 1m --max-failures 5
  $ rrmq topic set orders --max-messages none --dry-run
  $ rrmq topic set orders --key-concurrency 3 --key-rate 100/1m --key-burst 10
  $ rrmq topic set orders --for-key acme --key-concurrency 10 --key-rate none
  $ rrmq topic set orders --remove-exception acme`)
    .run(async ({ connect }, name: string, options: SetOptions) => {
      const { dryRun = false, ...named } = options;
      if (isEmpty(named)) throw usageFailure('no setting was named', 'see `rrmq topic set --help`');
      const { client, output, call } = connect();
      const before = await client.topics.get(name, call);
      const patch = { ...patchOf(options), ...limitPatchOf(options, before.settings) };
      const after = await client.topics.update(name, patch, { ...call, ifMatch: before, dryRun });
      const changed = changes(before, after);
      if (changed.length > 0 || !output.isTable) {
        await output.facts(after, ['topic', name], changed);
      }
      if (changed.length === 0) await output.note(`${name} has these settings already`);
      else if (dryRun) await output.note('nothing was changed: this was a dry run');
    });
}

interface SetOptions extends SettingOptions, LimitOptions {
  readonly dryRun?: true;
}

/** `1m → 30s` for each setting that differs. */
function changes(before: TopicInfo, after: TopicInfo): Facts {
  const factsOf = (info: TopicInfo) =>
    new Map([...settingFacts(info), ...limitFacts(info.settings)]);
  const [earlier, later] = [factsOf(before), factsOf(after)];
  const absent = 'as all keys';
  return [...new Set([...later.keys(), ...earlier.keys()])]
    .filter((name) => earlier.get(name) !== later.get(name))
    .map((name) => [name, `${earlier.get(name) ?? absent} → ${later.get(name) ?? absent}`]);
}

function addPause(topic: RrmqCommand, verb: 'pause' | 'resume', description: string): RrmqCommand {
  return topic
    .command(verb)
    .description(description)
    .argument('<topic>')
    .choice('--only <what>', 'default: both', ['publishing', 'receiving'])
    .runConnected(async ({ client, output, call }, name: string, options: PauseOptions) => {
      const paused = await client.topics[verb](name, { ...call, ...options });
      await output.record(paused, [
        { title: 'publishing', text: ({ publishing }) => (publishing ? 'paused' : 'goes on') },
        { title: 'receiving', text: ({ receiving }) => (receiving ? 'paused' : 'goes on') },
      ]);
    });
}
