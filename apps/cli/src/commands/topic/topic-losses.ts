// Finds the stored messages that a change of a topic's settings deletes. `rrmq topic set` and `rrmq apply` ask first.
//
// Other settings delete nothing that is already stored. A TTL and `onCopied` apply only to new messages, and a lower
// `maxFailures` affects only later failures.
import { RrmqError, type TopicInfo } from '@rrmq/client';
import { describeCascade, describeOverflowLoss, sumCascades } from '@rrmq/contract/internal';
import { countIn, formatMessages } from '../../message-content.ts';
import { findNewestSequence } from '../../sequences.ts';
import type { Session } from '../../session.ts';
import { formatBytes, formatDuration, formatInteger } from '../../units.ts';

type Bound = number | null | undefined;

/** The settings that can delete messages. An omitted setting has its default. */
export interface DeletingSettings {
  readonly retention?: Bounds & { readonly completedMs?: Bound };
  readonly deadRetention?: { readonly maxMessages?: Bound; readonly maxAgeMs?: Bound };
  readonly limits?: Bounds & { readonly overflow?: string };
  readonly onExpiry?: string;
}

interface Bounds {
  readonly maxMessages?: Bound;
  readonly maxBytes?: Bound;
}

/** A deletion within this time counts as caused by the change, because the user may not notice it in time to undo it. */
const SOON_MS = 3_600_000;

/** The question to ask after printing the results of `findLosses` as warnings. */
export const LOSSES_QUESTION = 'Change the settings and delete the jobs in the warnings above?';

const isLower = (after: Bound, before: Bound): after is number =>
  (after ?? Infinity) < (before ?? Infinity);

/** Returns one warning for each way in which the settings `after` delete messages that `topic` holds now. */
export async function findLosses(
  session: Session,
  topic: TopicInfo,
  after: DeletingSettings,
): Promise<string[]> {
  const { maxMessages, maxAgeMs } = after.deadRetention ?? {};
  const ready = [{ state: 'ready' }] as const;
  // The children of a completed job outlive it.
  const losses: (readonly [
    loss: string | undefined,
    from?: readonly Selection[],
    isAll?: boolean,
  ])[] = [
    ...historyLosses(topic, after).map((loss) => [loss] as const),
    [await ageLoss(session, topic, after)],
    [deadCountLoss(topic, after), [{ state: 'dead' }], maxMessages === 0],
    [await deadAgeLoss(session, topic, after), [selectAging('dead', maxAgeMs ?? 0)]],
    ...overflowLosses(topic, after).map((loss) => [loss, ready] as const),
    [deadOverflowLoss(topic, after), [...ready, { state: 'dead' }]],
    [
      await expiryLoss(session, topic, after),
      [...ready, { state: 'delayed' }, { state: 'waiting' }],
    ],
  ];
  const texts: string[] = [];
  for (const [loss, from = [], isAll = false] of losses) {
    if (loss === undefined) continue;
    const cascade = await describeRelatives(session, topic, from, isAll);
    texts.push([`Topic "${topic.name}" ${loss}.`, ...cascade].join(' '));
  }
  return texts;
}

/** The messages from which a setting deletes some or all. */
interface Selection {
  readonly state: 'ready' | 'delayed' | 'waiting' | 'dead' | 'completed';
  readonly olderThanMs?: number;
}

/** Selects the messages that reach an age within `SOON_MS`. */
const selectAging = (state: Selection['state'], ageMs: number): Selection => ({
  state,
  olderThanMs: Math.max(ageMs - SOON_MS, 0),
});

/** Counts messages with the dry run of a purge. Resolves to `undefined` while a real purge prevents that. */
async function previewPurge({ client, call }: Session, topic: string, selection: Selection) {
  try {
    return await client.topics.purge(topic, { ...call, ...selection, dryRun: true });
  } catch (error) {
    if (error instanceof RrmqError && error.code === 'in-progress') return undefined;
    throw error;
  }
}

/** Describes the child jobs and dependent steps that go with the messages. Unless all of those go, the counts are bounds. */
async function describeRelatives(
  session: Session,
  { name, stats }: TopicInfo,
  selections: readonly Selection[],
  isAll: boolean,
): Promise<string[]> {
  const filled = selections.filter(({ state }) => countIn(stats, state) > 0);
  const counts = await Promise.all(filled.map((each) => previewPurge(session, name, each)));
  if (counts.includes(undefined))
    return ['Their child jobs go with them, but cannot be counted while a purge is running.'];
  return describeCascade(
    sumCascades(counts.map((each) => each ?? {})),
    isAll ? 'preview' : 'bound',
  );
}

function historyLosses({ settings, stats }: TopicInfo, { retention }: DeletingSettings): string[] {
  const { completed = 0, completedBytes = 0 } = stats;
  if (settings.retention === undefined || completed === 0) return [];
  if (retention === undefined)
    return [`loses its retention, which deletes ${formatMessages(completed, 'completed')}`];
  const { maxMessages, maxBytes } = retention;
  const losses: string[] = [];
  if (isLower(maxMessages, settings.retention.maxMessages) && maxMessages < completed) {
    const lost = formatMessages(completed - maxMessages, 'completed');
    losses.push(`gets a retention limit of ${formatMessages(maxMessages)}, which deletes ${lost}`);
  }
  if (isLower(maxBytes, settings.retention.maxBytes) && maxBytes < completedBytes) {
    const lost = `at least ${formatBytes(completedBytes - maxBytes)} of completed jobs`;
    losses.push(`gets a retention limit of ${formatBytes(maxBytes)}, which deletes ${lost}`);
  }
  return losses;
}

/** Counts the messages that reach an age within `SOON_MS`. Resolves to `undefined` if the node cannot count them all. */
async function countAging(
  session: Session,
  topic: string,
  state: 'completed' | 'dead',
  ageMs: number,
): Promise<number | undefined> {
  const counted = await previewPurge(session, topic, selectAging(state, ageMs));
  return counted?.goesOn === false ? counted.purged : undefined;
}

async function ageLoss(
  session: Session,
  { name, settings, stats }: TopicInfo,
  after: DeletingSettings,
): Promise<string | undefined> {
  const completedMs = after.retention?.completedMs;
  const completed = countIn(stats, 'completed');
  if (completed === 0 || settings.retention === undefined) return undefined;
  if (!isLower(completedMs, settings.retention.completedMs)) return undefined;
  const count = await countAging(session, name, 'completed', completedMs);
  if (count === 0) return undefined;
  const lost = `${count === undefined ? 'up to ' : ''}${formatMessages(count ?? completed, 'completed')}`;
  return `gets a retention of ${formatDuration(completedMs)}, which deletes ${lost} now or within an hour`;
}

function deadCountLoss(
  { settings, stats }: TopicInfo,
  after: DeletingSettings,
): string | undefined {
  const maxMessages = after.deadRetention?.maxMessages;
  if (!isLower(maxMessages, settings.deadRetention?.maxMessages) || maxMessages >= stats.dead)
    return undefined;
  const lost = formatMessages(stats.dead - maxMessages, 'dead');
  return `gets a limit of ${formatMessages(maxMessages, 'dead')}, which deletes ${lost}`;
}

async function deadAgeLoss(
  session: Session,
  { name, settings, stats }: TopicInfo,
  after: DeletingSettings,
): Promise<string | undefined> {
  const maxAgeMs = after.deadRetention?.maxAgeMs;
  if (stats.dead === 0 || !isLower(maxAgeMs, settings.deadRetention?.maxAgeMs)) return undefined;
  // A purge counts the age from the publish instead of the death, so its count is an upper bound.
  const count = (await countAging(session, name, 'dead', maxAgeMs)) ?? stats.dead;
  if (count === 0) return undefined;
  return `keeps dead letters for only ${formatDuration(maxAgeMs)}, which deletes up to ${formatMessages(count, 'dead')} now or within an hour`;
}

const liveCount = ({ stats }: TopicInfo): number =>
  stats.ready + stats.leased + stats.delayed + countIn(stats, 'waiting');

const countBodyBytes = ({ stats }: TopicInfo): number =>
  stats.bytes - (stats.jobData?.unfinished ?? 0);

function deadOverflowLoss(topic: TopicInfo, after: DeletingSettings): string | undefined {
  const { ready, dead } = topic.stats;
  const held = { ready, dead, live: liveCount(topic), bodyBytes: countBodyBytes(topic) };
  return describeOverflowLoss(held, { before: topic.settings, after }, SOON_MS);
}

function overflowLosses(topic: TopicInfo, { limits }: DeletingSettings): string[] {
  if (limits?.overflow !== 'drop-oldest') return [];
  const { settings } = topic;
  // With any other overflow setting, the earlier limits deleted nothing.
  const before: Bounds = settings.limits.overflow === 'drop-oldest' ? settings.limits : {};
  const { maxMessages, maxBytes } = limits;
  const loss = (limit: string, held: string): string =>
    `holds ${held} but is limited to ${limit} with drop-oldest, so the next publish deletes the excess`;
  const live = liveCount(topic);
  const losses: string[] = [];
  if (isLower(maxMessages, before.maxMessages) && maxMessages < live)
    losses.push(loss(formatInteger(maxMessages), formatMessages(live)));
  const bodyBytes = countBodyBytes(topic);
  if (isLower(maxBytes, before.maxBytes) && maxBytes < bodyBytes)
    losses.push(loss(formatBytes(maxBytes), formatBytes(bodyBytes)));
  return losses;
}

async function expiryLoss(
  session: Session,
  topic: TopicInfo,
  { onExpiry }: DeletingSettings,
): Promise<string | undefined> {
  const live = liveCount(topic);
  if (onExpiry !== 'discard' || topic.settings.onExpiry === 'discard' || live === 0)
    return undefined;
  const expiring = await countExpiring(session, topic);
  if (expiring === 0) return undefined;
  const lost = expiring === undefined ? `up to ${formatMessages(live)}` : formatMessages(expiring);
  return `stops dead-lettering expired jobs, which deletes ${lost} on expiry`;
}

/** Topics up to this size are read in a few requests. Statistics do not show which messages have a TTL. */
const SCAN_MESSAGES_MAX = 10_000;
const SCAN_BYTES_MAX = 16 * 1024 * 1024;

/** Counts the live messages that have a TTL. Resolves to `undefined` if the topic is too large or cannot be read. */
async function countExpiring(session: Session, topic: TopicInfo): Promise<number | undefined> {
  const { client, call } = session;
  const { name, stats } = topic;
  const isSmall =
    liveCount(topic) + stats.dead <= SCAN_MESSAGES_MAX &&
    stats.bytes + stats.deadBytes - (stats.jobData?.unfinished ?? 0) - (stats.jobData?.dead ?? 0) <=
      SCAN_BYTES_MAX;
  if (!isSmall) return undefined;
  let count = 0;
  try {
    const through = await findNewestSequence(session, name);
    for await (const message of client.topic(name).peek({ ...call, state: 'all' })) {
      if (message.sequence > through) break;
      if (message.state !== 'dead' && message.expiresAt) count += 1;
    }
  } catch (error) {
    if (error instanceof RrmqError && error.code === 'forbidden') return undefined;
    throw error;
  }
  return count;
}
