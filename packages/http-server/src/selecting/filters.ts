// The filters that listing, searching, exporting and bulk changes share.
import { isUtf8 } from 'node:buffer';
import type { Attributes, QueueView } from '@rrmq/queue';
import {
  type PeekRange,
  type PeekedMessage,
  toLogTime,
  withoutResultTypes,
} from '@rrmq/queue/internal';
import { withAnyCode } from '../failure-text/reason-patterns.ts';
import { withoutFrames } from '../failure-text/reason-summary.ts';
import { explainFatalFailure } from '../json/death-reason.ts';
import { idText } from '../json/job-ids.ts';
import { findCause, findLabel, lastReason } from '../reasons/reason-groups.ts';
import { type ErrorReply, invalidParameter } from '../replies/reply.ts';
import type { Input } from '../request/handler-types.ts';
import { unescapeJson } from './json-escapes.ts';

type Query = Input<'exportMessages'>['query'];
export type FilterFields = { readonly [Name in keyof Query]?: Query[Name] | undefined };

export type Matcher = (peeked: PeekedMessage, topicNumber: number) => boolean;

export interface Filter {
  /** Lets the queue skip messages that cannot match. */
  readonly bounds: Pick<PeekRange, 'since' | 'until' | 'key'>;
  /** A message must pass every test. */
  readonly tests: readonly Matcher[];
}

export const passes = ({ tests }: Filter, peeked: PeekedMessage, topicNumber: number): boolean =>
  tests.every((test) => test(peeked, topicNumber));

export const narrow = ({ bounds, tests }: Filter, test: Matcher): Filter => ({
  bounds,
  tests: [test, ...tests],
});

export function checkFilter({
  search,
  searchIn,
  since = '',
  until = '',
}: FilterFields): ErrorReply | undefined {
  if (search === undefined && searchIn !== undefined)
    return invalidParameter(
      'Query parameter "in" requires "search". Add "search", or remove "in".',
    );
  return Date.parse(since) > Date.parse(until)
    ? invalidParameter('Query parameter "since" is later than "until". Swap the two times.')
    : undefined;
}

/** Returns whether the number of matches reveals what messages contain. A key or a time only addresses messages. */
export const readsContent = ({
  search,
  searchIn,
  reason,
  cause,
  attribute,
  waitsFor,
}: FilterFields): boolean =>
  (search !== undefined && searchIn !== 'key') ||
  (reason ?? cause ?? attribute ?? waitsFor) !== undefined;

/** Returns the state that a list or an export selects. */
export const listedState = ({ state, waitsFor }: FilterFields): PeekRange['state'] =>
  state ?? (waitsFor === undefined ? 'ready' : 'waiting');

/** Replaces the history of a job with the failures of its retrying step, which the job does not count. */
export function withStepFailures(queue: QueueView, peeked: PeekedMessage): PeekedMessage {
  const step = peeked.state === 'waiting' ? queue.obstacles.retryingStep(peeked) : undefined;
  const history = step?.durable?.attempts?.map(
    ({ finishedAt, reason }) => ({ at: finishedAt, kind: 'nack', reason }) as const,
  );
  return history === undefined ? peeked : { ...peeked, history };
}

/** Returns the log time that `since` and `until` are compared with. */
export const filterTime = ({ completion, death, message }: PeekedMessage): number =>
  completion?.at ?? death?.at ?? message.publishedAt;

const isWithin = ({ since = -Infinity, until = Infinity }: Filter['bounds'], at: number): boolean =>
  at >= since && at < until;

/** With `isChange`, a search omits the failures of steps unless the filter asks for steps. */
export function createFilter(fields: FilterFields, queue: QueueView, isChange = false): Filter {
  const { search, searchIn, messageKey, attribute, reason, cause, waitsFor } = fields;
  const [since, until] = [fields.since, fields.until].map((time) =>
    time === undefined ? undefined : toLogTime(queue, Date.parse(time)),
  );
  const bounds = { since, until, key: messageKey ?? (searchIn === 'key' ? search : undefined) };
  const tests: Matcher[] = [];
  if ((since ?? until) !== undefined) tests.push((peeked) => isWithin(bounds, filterTime(peeked)));
  if (messageKey !== undefined) tests.push(matchText(queue, messageKey, 'key'));
  if (attribute !== undefined) tests.push(matchText(queue, attribute, 'attribute'));
  if (waitsFor !== undefined) tests.push((peeked) => queue.obstacles.waitsFor(peeked, waitsFor));
  // A program that deletes by reason must ask for the failures of steps.
  const asksForSteps = waitsFor !== undefined || fields.state === 'step-retrying';
  const onFailures = (test: Matcher): Matcher =>
    asksForSteps ? (peeked, number) => test(withStepFailures(queue, peeked), number) : test;
  if (reason !== undefined) tests.push(onFailures(matchLastFailure(queue, reason)));
  if (cause !== undefined) tests.push(onFailures(matchCauses(queue, cause.split('\n'))));
  if (search !== undefined) {
    const test = matchText(queue, search, searchIn);
    const inSteps: Matcher = (peeked, number) => {
      const failed = withStepFailures(queue, peeked);
      return failed !== peeked && test(failed, number);
    };
    tests.push(isChange && !asksForSteps ? test : (...job) => test(...job) || inSteps(...job));
  }
  return { bounds, tests };
}

/** Creates a test for whether a text contains `search`, ignoring case. */
export function containing(search: string): (text?: string) => boolean {
  const lower = search.toLowerCase();
  return (text = '') => text.toLowerCase().includes(lower);
}

export const hasAttribute = (attributes: Attributes, wanted: string): boolean =>
  attributes.some(([name, value]) => wanted === name || wanted === `${name}=${value}`);

/** Returns whether `text` is the ID of a job, or of one of its messages. */
export const hasId = (
  { message: { sequence, job } }: PeekedMessage,
  topicNumber: number,
  text: string,
): boolean =>
  [{ topicNumber, sequence }, job?.links?.original, job?.links?.formerId, job?.origin].some(
    (id) => id !== undefined && idText(id) === text,
  );

export const originalDedupId = ({ message }: PeekedMessage): string | undefined =>
  message.job?.links?.original?.dedupId ?? message.dedupId;

/** Matches the pattern of a group, or one exact line. A cause without `*` therefore never selects other IDs or numbers. */
function matchCauses(queue: QueueView, causes: readonly string[]): Matcher {
  // An empty line would select the messages that have never failed.
  const wanted = new Set(causes.filter((cause) => cause !== ''));
  const patterns = new Set(causes.filter((cause) => cause.includes('*')));
  return (peeked) => {
    const { line, pattern } = findCause(peeked, queue);
    if (wanted.has(pattern) || (wanted.has(line) && !patterns.has(line))) return true;
    return patterns.size > 0 && patterns.has(withAnyCode(pattern));
  };
}

/** Lets a text search find a group by its name, which need not be a part of any reason. Plain words skip this work. */
const matchGroupName = (queue: QueueView, search: string): Matcher =>
  /[*:;(…]/.test(search) ? matchCauses(queue, [search]) : () => false;

/** Searches the messages, codes and causes of the last failure. */
function matchLastFailure(queue: QueueView, search: string): Matcher {
  const has = containing(search);
  const isGroup = matchGroupName(queue, search);
  // A search with several lines is a pasted reason, which includes its frames.
  const isPasted = search.includes('\n');
  return (peeked, topicNumber) => {
    const reason = lastReason(peeked);
    return (
      (has(reason) && (isPasted || has(withoutFrames(reason)))) ||
      has(findLabel(peeked)) ||
      isGroup(peeked, topicNumber)
    );
  };
}

/** Searches the full text of every failure. */
function matchFailures(queue: QueueView, search: string): Matcher {
  const has = containing(search);
  const isGroup = matchGroupName(queue, search);
  return (peeked, topicNumber) =>
    peeked.history.some(({ reason }) => has(reason)) ||
    has(peeked.message.job?.origin?.reason) ||
    has(explainFatalFailure(peeked)) ||
    has(findLabel(peeked)) ||
    isGroup(peeked, topicNumber);
}

function matchText(
  queue: QueueView,
  search: string,
  part: FilterFields['searchIn'] = 'anywhere',
): Matcher {
  const has = containing(search);
  // Only a search with a backslash can mean an escape. Otherwise, "nice" would match `"on\nice"`.
  const inJson = (text: string): boolean =>
    text.includes('\\')
      ? has(unescapeJson(text)) || (search.includes('\\') && has(text))
      : has(text);
  const inBody: Matcher = ({ message: { body, contentType } }) => {
    if (!isUtf8(body)) return false;
    const text = body.toString();
    // SQS and the root API carry JSON as plain text.
    const isJson =
      /json/i.test(contentType) || /^\s*(?:\{\s*"|\[\s*(?:["[{]|[\w.-]+\s*,))/.test(text);
    return isJson ? inJson(text) : has(text);
  };
  const inCompletion: Matcher = ({ completion }) =>
    has(completion?.worker) ||
    (completion?.result !== undefined && inJson(withoutResultTypes(completion.result).toString()));
  const inReason = matchFailures(queue, search);
  const inFields: Matcher = (peeked, topicNumber) =>
    hasId(peeked, topicNumber, search) ||
    has(peeked.message.key) ||
    has(originalDedupId(peeked)) ||
    peeked.message.attributes.some(([name, value]) => has(`${name}=${value}`));
  const everywhere = [inFields, inReason, inBody, inCompletion];
  const matchers: Record<typeof part, Matcher> = {
    anywhere: (peeked, topicNumber) => everywhere.some((test) => test(peeked, topicNumber)),
    body: inBody,
    reason: inReason,
    key: ({ message }) => message.key === search,
    attribute: ({ message }) => hasAttribute(message.attributes, search),
  };
  return matchers[part];
}
