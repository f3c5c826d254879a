import type { PauseOptions, TopicInfo, TopicSummary } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { usageFailure } from '../failure.ts';
import type { MessageState } from '../message-content.ts';
import type { Facts } from '../output.ts';
import { type Column, field } from '../terminal/drawing.ts';
import { formatAge, formatBytes, formatCount } from '../units.ts';
import { addDelete, addPurge } from './purge.ts';
import {
  type SettingOptions,
  addSettingOptions,
  isEmpty,
  patchOf,
  settingFacts,
} from './topic-settings.ts';

/** `rrmq topic …` */
export function addTopicCommands(program: RrmqCommand): void {
  const topic = program.command('topic').description('create, show and change topics');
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
Examples:
  $ rrmq topic show orders
  $ rrmq topic show orders -o json | jq .settings`)
    .runConnected(async ({ client, output, call }, name: string) => {
      const info = await client.topics.get(name, call);
      await output.facts(info, ['topic', name], [...countFacts(info), ...settingFacts(info)]);
    });
}

function countFacts({ stats, paused, createdAt, purge, redrive }: TopicInfo): Facts {
  const { ready, leased, delayed, dead, discarded, oldestPublishedAt: oldest } = stats;
  const gone = [
    `${discarded.expired} expired`,
    `${discarded.overflow} by overflow`,
    `${discarded.purged} purged`,
  ];
  return [
    ['created', createdAt ?? undefined],
    ['messages', `${ready} ready, ${leased} leased, ${delayed} delayed, ${dead} dead`],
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
  addSettingOptions(create)
    .details(`
What is not given has its default; rrmq topic show tells all settings.

Examples:
  $ rrmq topic create orders
  $ rrmq topic create orders invoices --if-not-exists
  $ rrmq topic create jobs --lease 2m --max-failures 3 --max-messages 100000
  $ rrmq topic create ticks --ttl 1h --on-expiry discard --overflow drop-oldest`)
    .runConnected(async ({ client, output, call }, names: string[], options: CreateOptions) => {
      const { ifNotExists = false, dryRun = false } = options;
      const list = output.list<{ topic: string; created: boolean }>((row) =>
        output.isForPeople ? `${createdText(row.created, dryRun)} ${row.topic}` : row.topic,
      );
      try {
        const settings = withoutNulls(patchOf(options));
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
  addSettingOptions(set)
    .details(`
The value default brings the default back, none takes a bound away.

Examples:
  $ rrmq topic set orders --lease 1m --max-failures 5
  $ rrmq topic set orders --max-messages none --dry-run`)
    .run(async ({ connect }, name: string, options: SetOptions) => {
      const patch = patchOf(options);
      if (isEmpty(patch)) throw usageFailure('no setting was named', 'see `rrmq topic set --help`');
      const { client, output, call } = connect();
      const before = await client.topics.get(name, call);
      const dryRun = options.dryRun === true;
      const after = await client.topics.update(name, patch, { ...call, ifMatch: before, dryRun });
      const changed = changes(before, after);
      if (changed.length > 0 || !output.isTable) {
        await output.facts(after, ['topic', name], changed);
      }
      if (changed.length === 0) await output.note(`${name} has these settings already`);
      else if (dryRun) await output.note('nothing was changed: this was a dry run');
    });
}

interface SetOptions extends SettingOptions {
  readonly dryRun?: true;
}

/** `1m → 30s` for each setting that differs. */
function changes(before: TopicInfo, after: TopicInfo): Facts {
  const earlier = new Map(settingFacts(before));
  return settingFacts(after)
    .filter(([name, value]) => earlier.get(name) !== value)
    .map(([name, value]) => [name, `${earlier.get(name)} → ${value}`]);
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
