// Searches the messages of a topic. There is no index, so messages are scanned in batches across event loop iterations.
import { isUtf8 } from 'node:buffer';
import type { V1ParameterValue } from '@rrmq/contract';
import {
  type PeekRange,
  type PeekedMessage,
  type QueueView,
  RECEIVE_BYTES_MAX,
  typedCostOf,
} from '@rrmq/queue';
import { JSON_TYPE } from '../../json/content.ts';
import { type ErrorReply, invalidParameter } from '../../reply.ts';

/** A search returns partial results after this long, so that the client can show progress or cancel. */
const SEARCH_MS_MAX = 500;

/** Number of messages scanned per event loop iteration. Scanning this many takes about 2 ms. */
const SCAN_BATCH_MESSAGES = 500;

type Matcher = (peeked: PeekedMessage) => boolean;

interface Search {
  readonly search?: string | undefined;
  readonly searchIn?: V1ParameterValue<'searchIn'> | undefined;
}

export const checkSearch = ({ search, searchIn }: Search): ErrorReply | undefined =>
  search === undefined && searchIn !== undefined
    ? invalidParameter('Query parameter "in" requires "search". Add "search", or remove "in".')
    : undefined;

/** Creates a predicate for a search, or returns `undefined` if there is no search term. */
export function matcherOf(
  { search, searchIn = 'anywhere' }: Search,
  topicNumber: number,
): Matcher | undefined {
  if (search === undefined) return undefined;
  const lower = search.toLowerCase();
  const has = (text = ''): boolean => text.toLowerCase().includes(lower);
  const spellings = spellingsOf(search);
  const inJson = (json: Buffer): boolean => {
    const text = json.toString().toLowerCase();
    return spellings.some((spelling) => text.includes(spelling));
  };
  const inBody: Matcher = ({ message: { body, contentType } }) =>
    contentType === JSON_TYPE ? inJson(body) : isUtf8(body) && has(body.toString());
  const inCompletion: Matcher = ({ completion }) =>
    has(completion?.worker) || (completion?.result !== undefined && inJson(completion.result));
  const inReason: Matcher = ({ history, death }) =>
    has(death?.reason) || history.some(({ kind, reason }) => has(kind) || has(reason));
  const inFields: Matcher = ({ message: { sequence, key, dedupId, attributes } }) =>
    search === `${topicNumber}-${sequence}` ||
    has(key) ||
    has(dedupId) ||
    attributes.some(([name, value]) => has(`${name}=${value}`));
  const matchers: Record<typeof searchIn, Matcher> = {
    anywhere: (peeked) =>
      inFields(peeked) || inReason(peeked) || inBody(peeked) || inCompletion(peeked),
    body: inBody,
    reason: inReason,
    key: ({ message }) => message.key === search,
    attribute: ({ message }) =>
      message.attributes.some(([name, value]) => search === name || search === `${name}=${value}`),
  };
  return matchers[searchIn];
}

/**
 * Returns, in lowercase, the different ways that `text` can be written inside a JSON string. For example, Python writes
 * `ü` as `\u00fc`, and PHP also writes `/` as `\/`.
 */
function spellingsOf(text: string): string[] {
  const quoted = [text, text.toLowerCase(), text.toUpperCase()].map((each) =>
    JSON.stringify(each).slice(1, -1),
  );
  const ascii = quoted.map((each) =>
    each.replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  );
  const all = [text, ...quoted, ...ascii, ...ascii.map((each) => each.replaceAll('/', '\\/'))];
  return [...new Set(all.map((each) => each.toLowerCase()))];
}

interface SelectionRange extends PeekRange {
  /** The highest sequence number to include. */
  readonly through?: number;
  /** If set, only messages with these sequence numbers are included. The numbers must be in ascending order. */
  readonly only?: readonly number[] | undefined;
  /** How to measure messages, and the total size at which the page ends. Defaults to a limit on memory. */
  readonly budget?: { readonly bytesMax: number; sizeOf(peeked: PeekedMessage): number };
}

const sizeOf = ({ message, completion }: PeekedMessage): number =>
  message.body.length + typedCostOf(message.job) + (completion?.result?.length ?? 0);

/** Copies the bytes of a message, because they may be slices of a multi-megabyte command and would keep it in memory. */
function copyOf(peeked: PeekedMessage): PeekedMessage {
  const { message, progress, completion } = peeked;
  const typedAttributes = message.job?.typedAttributes?.map((each) => ({
    ...each,
    value: Buffer.from(each.value),
  }));
  const job = typedAttributes && { job: { ...message.job, typedAttributes } };
  return {
    ...peeked,
    message: { ...message, body: Buffer.from(message.body), ...job },
    ...(progress && { progress: Buffer.from(progress) }),
    ...(completion?.result && {
      completion: { ...completion, result: Buffer.from(completion.result) },
    }),
  };
}

/** Collects one page of matching messages, within limits on memory and scan time. */
export class Selection {
  readonly messages: PeekedMessage[] = [];
  /** The position of the last message scanned, as in `PeekPage`, or `undefined` at the end of the range. */
  next: number | undefined;
  /** The completion time of the last message scanned, if that message is completed. */
  completedAt: number | undefined;
  readonly #queue: QueueView;
  readonly #topic: string;
  readonly #range: SelectionRange;
  readonly #matches: Matcher | undefined;
  #bytes = 0;
  #endsMs: number | undefined;

  constructor(queue: QueueView, topic: string, range: SelectionRange, matches?: Matcher) {
    this.#queue = queue;
    this.#topic = topic;
    this.#range = range;
    this.#matches = matches;
    this.next = range.after;
  }

  /** Scans one batch and returns whether the page is complete. Throws `NotInLog` while a snapshot is replacing the state. */
  step(): boolean {
    const { state, limit, only, through = Infinity } = this.#range;
    this.#endsMs ??= performance.now() + SEARCH_MS_MAX;
    // Completed messages are listed by completion, so their sequences do not mark the end of the range.
    const end = state === 'completed' && only === undefined ? Infinity : through;
    const { budget = { bytesMax: RECEIVE_BYTES_MAX, sizeOf } } = this.#range;
    const page = this.#read(this.next ?? end);
    for (const peeked of page.messages) {
      const { sequence } = peeked.message;
      if (sequence > end) break;
      if (this.messages.length === limit || this.#bytes >= budget.bytesMax) return true;
      this.next = peeked.cursor ?? sequence;
      this.completedAt = peeked.completion?.at;
      const isInState = state === 'all' ? peeked.state !== 'completed' : peeked.state === state;
      if (!isInState || sequence > through || this.#matches?.(peeked) === false) continue;
      this.messages.push(copyOf(peeked));
      this.#bytes += budget.sizeOf(peeked);
    }
    this.next = page.next === undefined || page.next >= end ? undefined : page.next;
    // If there is no search term, finish after the first batch that has results, so that the page reflects a single
    // point in time.
    const isFull = this.messages.length >= (this.#matches === undefined ? 1 : limit);
    return this.next === undefined || isFull || performance.now() >= this.#endsMs;
  }

  #read(after: number): { messages: readonly PeekedMessage[]; next: number | undefined } {
    const { state, only } = this.#range;
    if (only === undefined) {
      const limit = this.#matches === undefined ? this.#range.limit : SCAN_BATCH_MESSAGES;
      const page = this.#queue.peek(this.#topic, { state, after, limit });
      return page ?? { messages: [], next: undefined };
    }
    const messages: PeekedMessage[] = [];
    let bytes = 0;
    for (const sequence of only.filter((each) => each > after)) {
      if (bytes >= RECEIVE_BYTES_MAX) return { messages, next: sequence - 1 };
      const peeked = this.#queue.message(this.#topic, sequence);
      if (peeked !== undefined) messages.push(peeked);
      bytes += peeked === undefined ? 0 : sizeOf(peeked);
    }
    return { messages, next: undefined };
  }
}
