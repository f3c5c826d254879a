import {
  type TopicBody,
  type TopicSettingsBody,
  describeCascade,
  describeOverflowLoss,
  durationText,
  sizeText,
  sumCascades,
} from '@rrmq/contract/internal';
import { call, hasCode, topicPath } from '../api.ts';
import { plural } from '../format.ts';

type Bound = number | null | undefined;

const isLower = (after: Bound, before: Bound): after is number =>
  (after ?? Infinity) < (before ?? Infinity);

interface Selection {
  readonly state: 'ready' | 'delayed' | 'waiting' | 'dead';
}

/** A warning, and the messages from which the change deletes some or all. */
type Loss = readonly [text: string, from?: readonly Selection[], isAll?: boolean];

/** Returns a warning for each way in which the settings `after` delete stored jobs, including the jobs that go with them. */
export async function findLosses(name: string, after: TopicSettingsBody): Promise<string[]> {
  const topic = await call<'getTopic'>(topicPath(name));
  const losses = [historyLosses, deadLosses, liveLosses].flatMap((list) => list(topic, after));
  return Promise.all(
    losses.map(async ([text, from = [], isAll = false]) => {
      const cascade = await describeRelatives(name, from, isAll);
      return [text, ...cascade].join(' ');
    }),
  );
}

/** Describes the child jobs and dependent steps of some messages. Unless all of those are deleted, the counts are bounds. */
async function describeRelatives(
  topic: string,
  selections: readonly Selection[],
  isAll: boolean,
): Promise<string[]> {
  const options = { method: 'POST', query: { dryRun: true } } as const;
  try {
    const counts = await Promise.all(
      selections.map((body) =>
        call<'purgeTopic'>(`${topicPath(topic)}/purge`, { ...options, body }),
      ),
    );
    return describeCascade(sumCascades(counts), isAll ? 'preview' : 'bound');
  } catch (error) {
    if (!hasCode(error, 'in-progress')) throw error;
    return ['Their child jobs go with them, but cannot be counted while a purge is running.'];
  }
}

function historyLosses({ settings, stats }: TopicBody, { retention }: TopicSettingsBody): Loss[] {
  const { completed = 0, completedBytes = 0 } = stats;
  const all = plural(completed, 'completed job');
  if (completed === 0) return [];
  if (retention === undefined) return [[`Turning retention off permanently deletes ${all}.`]];
  const { maxMessages, maxBytes, completedMs } = retention;
  const texts: string[] = [];
  if (isLower(maxMessages, settings.retention?.maxMessages) && maxMessages < completed)
    texts.push(
      `The new limit permanently deletes ${plural(completed - maxMessages, 'completed job')}.`,
    );
  if (isLower(maxBytes, settings.retention?.maxBytes) && maxBytes < completedBytes)
    texts.push(
      `The new limit permanently deletes at least ${sizeText(completedBytes - maxBytes)} of completed jobs.`,
    );
  if (isLower(completedMs, settings.retention?.completedMs))
    texts.push(
      `Jobs that completed more than ${durationText(completedMs)} ago are permanently deleted. The topic has ${all}.`,
    );
  return texts.map((text) => [text]);
}

function deadLosses({ settings, stats: { dead } }: TopicBody, after: TopicSettingsBody): Loss[] {
  const { maxMessages, maxAgeMs } = after.deadRetention ?? {};
  const from = [{ state: 'dead' }] as const;
  const losses: Loss[] = [];
  if (isLower(maxMessages, settings.deadRetention?.maxMessages) && maxMessages < dead) {
    const text = `The new limit permanently deletes ${plural(dead - maxMessages, 'dead letter')}.`;
    losses.push([text, from, maxMessages === 0]);
  }
  if (isLower(maxAgeMs, settings.deadRetention?.maxAgeMs) && dead > 0) {
    const text = `Dead letters that failed more than ${durationText(maxAgeMs)} ago are permanently deleted. The topic has ${plural(dead, 'dead letter')}.`;
    losses.push([text, from]);
  }
  return losses;
}

function liveLosses({ settings, stats }: TopicBody, after: TopicSettingsBody): Loss[] {
  const { ready, leased, delayed, waitingMessages = 0 } = stats;
  // The limit counts only bodies.
  const bytes = stats.bytes - (stats.jobData?.unfinished ?? 0);
  const live = ready + leased + delayed + waitingMessages;
  const { overflow, maxMessages, maxBytes } = after.limits;
  // With any other overflow setting, the earlier limits deleted nothing.
  const before = settings.limits.overflow === 'drop-oldest' ? settings.limits : undefined;
  const isExceeded =
    (isLower(maxMessages, before?.maxMessages) && maxMessages < live) ||
    (isLower(maxBytes, before?.maxBytes) && maxBytes < bytes);
  const losses: Loss[] = [];
  if (overflow === 'drop-oldest' && isExceeded) {
    const text = `The topic holds ${plural(live, 'job')} and exceeds the new limit, so the next publish permanently deletes the excess.`;
    losses.push([text, [{ state: 'ready' }]]);
  }
  const held = { ready, live, dead: stats.dead, bodyBytes: bytes };
  const overflowLoss = describeOverflowLoss(held, { before: settings, after });
  if (overflowLoss !== undefined)
    losses.push([`The topic ${overflowLoss}.`, [{ state: 'ready' }, { state: 'dead' }]]);
  if (after.onExpiry === 'discard' && settings.onExpiry !== 'discard' && live > 0) {
    const text = `Jobs with a time to live are permanently deleted when they expire. The topic holds ${plural(live, 'job')}.`;
    const waiting = waitingMessages > 0 ? ([{ state: 'waiting' }] as const) : [];
    losses.push([text, [{ state: 'ready' }, { state: 'delayed' }, ...waiting]]);
  }
  return losses;
}
