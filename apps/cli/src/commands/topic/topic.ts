import { type Diagnosis, RrmqError, type TopicInfo, type TopicSummary } from '@rrmq/client';
import { isCoveredByProblems } from '@rrmq/contract/internal';
import { type RrmqCommand, isEmpty } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { describeError, topicArgument } from '../../hints.ts';
import { type MessageState, countIn } from '../../message-content.ts';
import type { Facts, Output } from '../../output.ts';
import type { Session } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { warn } from '../../terminal/text.ts';
import { formatAge, formatBytes, formatCount, formatDuration } from '../../units.ts';
import { type DestroyOptions, addPurge, confirm } from '../bulk/purge.ts';
import { diagnosisFacts, diagnosisText, tryDiagnosis } from '../monitor/diagnosis.ts';
import { fetchSummary, problemsText, tryProblems } from '../monitor/problems.ts';
import { addSubscriptionCommands, subscriptionFacts, subscriptionsOf } from './subscriptions.ts';
import { limitSourceFacts, taskFacts } from './topic-attempts.ts';
import { addDelete } from './topic-delete.ts';
import { buildLimitPatch, collectKeys } from './topic-limits.ts';
import { LOSSES_QUESTION, findLosses } from './topic-losses.ts';
import {
  addPause,
  addResume,
  describeRestorePause,
  pausedKeyFacts,
  pausedText,
} from './topic-pause.ts';
import {
  type SettingOptions,
  addSettingOptions,
  buildPatch,
  changeFacts,
  customLimitFacts,
  settingFacts,
} from './topic-settings.ts';

export function addTopicCommands(program: RrmqCommand): void {
  const topic = program
    .command('topic')
    .description('Create, configure and delete topics and subscriptions');
  addList(topic);
  addShow(topic);
  addCreate(topic);
  addSet(topic);
  addPause(topic);
  addResume(topic);
  addSubscriptionCommands(topic);
  addDelete(topic);
  addPurge(topic);
}

function addList(topic: RrmqCommand): void {
  topic
    .command('ls')
    .description('List topics with their job counts, oldest first')
    .details(`
Retrying jobs are part of the delayed ones. Rates are averages over the last
minute. Piped output contains only the topic names. Use -o json or -o jsonl to
get the counts, or \`rrmq top\` for a live view.

Examples:
  $ rrmq topic ls
  $ rrmq topic ls | grep ^order
  $ rrmq topic ls -o json | jq '.[] | select(.stats.dead > 0).name'`)
    .runConnected(async (session) => {
      const { client, output, call } = session;
      const rows: TopicSummary[] = [];
      for await (const each of client.topics.list(call)) rows.push(each);
      const hasWaiting = rows.some(({ stats }) => countIn(stats, 'waiting') > 0);
      const hasStored = rows.some(({ stats }) => sumStored(stats) - stats.bytes >= NOTABLE_BYTES);
      const hasRetrying = rows.some(({ stats }) => stats.retrying !== undefined);
      const shown = columns
        .filter(({ title }) => title !== 'retrying' || hasRetrying)
        .filter(({ title }) => title !== 'waiting' || hasWaiting)
        .filter(({ title }) => title !== 'stored' || hasStored);
      await output.records(rows, output.isTable ? shown : columns.slice(0, 1));
      if (rows.length === 0)
        await output.note('No topics yet. Create one with `rrmq topic create NAME`.');
      await output.text(await fetchSummary(session));
    });
}

/** The table shows the total size of topics once dead letters, history and flows add this much to one of them. */
const NOTABLE_BYTES = 1_048_576;

const sumStored = (stats: TopicSummary['stats']): number =>
  stats.bytes + stats.deadBytes + (stats.completedBytes ?? 0) + (stats.flowBytes ?? 0);

const count = (title: MessageState): Column<TopicSummary> => ({
  title,
  text: ({ stats }) => String(countIn(stats, title)),
  align: 'right',
});

const columns: readonly Column<TopicSummary>[] = [
  field('name', 'topic'),
  count('ready'),
  count('leased'),
  count('delayed'),
  {
    title: 'retrying',
    text: ({ stats }) => String(stats.retrying ?? 0),
    align: 'right',
    color: ({ stats }) => stats.retrying !== undefined && 'yellow',
  },
  count('waiting'),
  { ...count('dead'), color: ({ stats }) => stats.dead > 0 && 'red' },
  { title: 'bytes', text: ({ stats }) => formatBytes(stats.bytes), align: 'right' },
  { title: 'stored', text: ({ stats }) => formatBytes(sumStored(stats)), align: 'right' },
  { title: 'in/s', text: ({ stats }) => formatCount(stats.rates.published), align: 'right' },
  { title: 'out/s', text: ({ stats }) => formatCount(stats.rates.acked), align: 'right' },
  {
    title: 'paused',
    text: ({ paused }) => pausedText(paused) ?? '-',
    color: ({ paused }) => (pausedText(paused) === undefined ? 'dim' : 'yellow'),
  },
];

function addShow(topic: RrmqCommand): void {
  topic
    .command('show <topic>')
    .description("Show a topic's settings and counts, and what holds it back")
    .details(`
Settings that are off by default, such as retention, rate limits and tags, are
shown only if they are set. "Held back" counts ready jobs that a limit is
blocking.

Examples:
  $ rrmq topic show orders
  $ rrmq topic show orders -o json | jq .settings`)
    .runConnected(async (session, name: string) => {
      const info = await session.client.topics.get(name, session.call);
      const subscriptions = await subscriptionsOf(session, name);
      const value = subscriptions.length === 0 ? info : { ...info, subscriptions };
      const { client, output, call } = session;
      const diagnosis = await tryDiagnosis(client.topics.diagnose(name, call));
      await output.facts(
        { ...value, diagnosis },
        ['topic', name],
        [
          ...countFacts(info, output),
          ...settingFacts(info.settings),
          ...taskFacts(info),
          ...subscriptionFacts(name, subscriptions, output),
          ...(output.isTable ? [] : diagnosisFacts(diagnosis)),
        ],
      );
      if (output.isTable) await output.text(await healthText(session, name, diagnosis));
      await checkCopyTarget(session, info);
    });
}

async function healthText(session: Session, topic: string, diagnosis: Diagnosis | undefined) {
  const list = await tryProblems(session, topic);
  if (list instanceof RrmqError) warn(session.io, `Cannot list problems. ${describeError(list)}`);
  const problems = list instanceof RrmqError ? [] : list.problems;
  const isCovered = problems.length > 0 && isCoveredByProblems(diagnosis?.cause);
  return (
    problemsText(session.io, problems) + (isCovered ? '' : diagnosisText(session.io, diagnosis))
  );
}

/** Warns if the `copyDeadTo` topic has been deleted. A token that may not see that topic gets no warning. */
async function checkCopyTarget({ io, client, call }: Session, info: TopicInfo): Promise<void> {
  const target = info.settings.copyDeadTo?.topic;
  if (target === undefined) return;
  await client.topics.get(target, call).catch((error: unknown) => {
    if (!(error instanceof RrmqError) || error.code !== 'unknown-topic') return;
    const hint = `Create it with \`rrmq topic create ${topicArgument(target)}\`.`;
    warn(
      io,
      `Dead letters are not being copied, because topic "${target}" does not exist. ${hint}`,
    );
  });
}

function rateUsageFacts({ rateUsage }: TopicInfo): Facts {
  const usage = rateUsage?.rates.map(
    ({ used, limit, unit = 'deliveries', periodMs }) =>
      `${used} of ${limit} ${unit} in the last ${formatDuration(periodMs)}`,
  );
  const pausedUntil = rateUsage?.pausedUntil;
  return [
    ['rate usage', usage?.join('; ')],
    ['rate paused', pausedUntil && `by a handler until ${pausedUntil}`],
  ];
}

function countFacts(info: TopicInfo, output: Output): Facts {
  const { stats, settings, paused, createdAt, purge, redrive } = info;
  const { heldBack = 0, waitingMessages: waiting = 0, completed = 0, completedBytes = 0 } = stats;
  // Show the number of held-back messages only if the topic has custom limits. Without custom limits, messages are only
  // held back to preserve the order within a key.
  const isLimited = customLimitFacts(settings).length > 0;
  const { ready, leased, delayed, dead, discarded, oldestPublishedAt: oldest } = stats;
  const discardCounts = [
    `${discarded.expired} expired`,
    `${discarded.overflow} ${output.wording({ table: 'dropped on overflow', plain: 'by overflow' })}`,
    `${discarded.purged} purged`,
  ];
  const held = output.wording({
    table: 'ready, but blocked by a rate or concurrency limit',
    plain: 'of the ready ones, by a limit',
  });
  const remaining = output.wording({ table: 'remaining', plain: 'to go' });
  const jobs = output.wording({ table: 'jobs', plain: 'messages' });
  const awaited = output.wording({
    table: 'for other jobs, a signal or a timer',
    plain: 'for other steps of a flow',
  });
  const purging =
    purge &&
    output.wording({
      table: `in progress (${purge.state} jobs)`,
      plain: `of ${purge.state} goes on`,
    });
  return [
    ['created', createdAt ?? undefined],
    [jobs, `${ready} ready, ${leased} leased, ${delayed} delayed, ${dead} dead`],
    [
      'retrying',
      stats.retrying === undefined ? undefined : `${stats.retrying} of the delayed ${jobs}`,
    ],
    ['waiting', waiting > 0 ? `${waiting} ${awaited}` : undefined],
    ['completed', settings.retention && `${completed} (${formatBytes(completedBytes)})`],
    ['held back', heldBack > 0 && isLimited ? `${heldBack} ${held}` : undefined],
    ...rateUsageFacts(info),
    ['bytes', `${formatBytes(stats.bytes)}, dead letters ${formatBytes(stats.deadBytes)}`],
    ['flow data', stats.flowBytes === undefined ? undefined : formatBytes(stats.flowBytes)],
    ['oldest', oldest === null ? 'none' : formatAge(Date.now() - Date.parse(oldest))],
    [
      output.wording({ table: 'totals', plain: 'so far' }),
      `${stats.published} published, ${stats.acked} acked, ${stats.failed} failures`,
    ],
    ['discarded', discardCounts.join(', ')],
    ['duplicates dropped', stats.deduplicated?.toString()],
    ['jobs replaced', stats.replaced?.toString()],
    ['dead letters removed', stats.deadRemoved?.toString()],
    ['dead letters not copied', stats.deadCopiesLost?.toString()],
    ['paused', pausedText(paused, describeRestorePause(paused)) ?? 'no'],
    ...pausedKeyFacts(paused),
    ['purge', purging],
    [
      'redrive',
      redrive && `to ${redrive.to}: ${redrive.moved} moved, ${redrive.remaining} ${remaining}`,
    ],
  ];
}

function addCreate(topic: RrmqCommand): void {
  const create = topic
    .command('create')
    .description('Create one or more topics')
    .argument('<name...>', 'Topic names, each 1 to 4096 bytes long')
    .option('--if-not-exists', 'Leave existing topics unchanged instead of failing')
    .option('--dry-run', 'Show what would be created without creating it');
  addSettingOptions(create)
    .details(`
Topics are created in order, and the command stops at the first error.

Examples:
  $ rrmq topic create orders
  $ rrmq topic create orders invoices --if-not-exists
  $ rrmq topic create jobs --lease 2m --max-failures 3 --max-messages 100000
  $ rrmq topic create invoices --retention 7d --max-failures unlimited
  $ rrmq topic create exports --dead-retention 14d --max-crashes 2
  $ rrmq topic create payments --dead-letter-to failed --tag team=shop
  $ rrmq topic create ticks --ttl 1h --on-expiry discard --overflow drop-oldest
  $ rrmq topic create emails --concurrency 20 --rate 100/1m --key-rate 5/1m
  $ rrmq topic create model --rate "400000 tokens/min, default cost 2000"
  $ rrmq topic create summaries --rate-from model`)
    .runConnected(async ({ client, output, call }, names: string[], options: CreateOptions) => {
      const { ifNotExists = false, dryRun = false } = options;
      const limits: object = buildLimitPatch(options);
      const list = output.list<{ topic: string; created: boolean }>((row) =>
        output.isInteractive ? createdText(row.topic, row.created, dryRun) : row.topic,
      );
      try {
        // A threshold of `null` turns its rule off, so it must stay.
        const { alerts, ...patch } = buildPatch(options);
        const settings = { ...withoutNulls(patch), ...(alerts && { alerts }), ...limits };
        for (const name of names) {
          const createOptions = { ...call, ifNotExists, dryRun };
          const { created } = await client.topics.create(name, settings, createOptions);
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

function createdText(topic: string, created: boolean, dryRun: boolean): string {
  if (!created) return `Topic "${topic}" already exists.`;
  return `${dryRun ? 'Would create' : 'Created'} topic "${topic}".`;
}

/** Removes `null` values recursively. A new topic gets the default for any setting that is omitted. */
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
    .description("Change a topic's settings")
    .option('--dry-run', 'Show what would change without changing it')
    .option('--yes', 'Skip the confirmation prompt for settings that delete jobs');
  addSettingOptions(set)
    .repeatable('--remove-tag <name>', 'Remove a tag (repeatable)', collectKeys)
    .repeatable(
      '--remove-exception <key>',
      "Remove this key's exception, so that the key has the same limits as other keys (repeatable)",
      collectKeys,
    )
    .details(`
Settings that you omit keep their current values. Pass "default" to reset a
numeric setting to its default, or "none" to remove a limit.
The command asks for confirmation if the new settings delete stored jobs,
for example because retention is lowered or dead letters get a limit.

Examples:
  $ rrmq topic set orders --lease 1m --max-failures 5
  $ rrmq topic set orders --max-messages none --dry-run
  $ rrmq topic set orders --key-concurrency 3 --key-rate 100/1m --key-burst 10
  $ rrmq topic set orders --for-key acme --key-concurrency 10 --key-rate none
  $ rrmq topic set orders --remove-exception acme`)
    .run(async ({ connect }, name: string, options: SetOptions) => {
      const { dryRun = false, yes = false, ...named } = options;
      if (isEmpty(named))
        throw usageFailure(
          `No settings were specified for topic "${name}".`,
          'Run `rrmq topic set --help` to list the settings.',
        );
      const session = connect();
      const { io, client, output, call } = session;
      const before = await client.topics.get(name, call);
      const patch = {
        ...buildLimitPatch(options, before.settings),
        ...buildPatch(options, before.settings),
      };
      const request = { ...call, ifMatch: before };
      const preview = await client.topics.update(name, patch, { ...request, dryRun: true });
      const losses = await findLosses(session, before, preview.settings);
      for (const loss of losses) warn(io, loss);
      if (losses.length > 0 && !dryRun && !yes) await confirm(io, LOSSES_QUESTION);
      const after = dryRun ? preview : await client.topics.update(name, patch, request);
      const inherited = output.wording({ table: 'same as other keys', plain: 'as all keys' });
      const changed = [
        ...limitSourceFacts(before, after),
        ...changeFacts(before.settings, after.settings, inherited),
      ];
      if (changed.length > 0 || !output.isTable) {
        await output.facts(after, ['topic', name], changed);
      }
      if (changed.length === 0) await output.note(`Topic "${name}" already has these settings.`);
      else if (dryRun) await output.note('Dry run: nothing was changed.');
    });
}

interface SetOptions extends SettingOptions, DestroyOptions {}
