import type { Command, Message, NewMessage, QueueResult } from '@rrmq/queue';
import {
  PRIORITY_DEFAULT,
  type PlainCommand,
  type Publish,
  type Published,
  REQUEST_MS,
  bufferOf,
} from '@rrmq/queue/internal';
import type { Outcome } from '@rrmq/raft';
import type { Operation } from './search.ts';

/** A client's request and its result. Times are in simulated milliseconds. */
export interface Call extends Operation {
  readonly who: string;
  readonly command: PlainCommand;
  /** The idempotency key, if any. */
  readonly key: string | undefined;
  /** The result, or `undefined` if no response has arrived. */
  readonly result: QueueResult | undefined;
  /** Number of times the request was sent, not counting proposals that a node rejected. */
  readonly attempts: number;
}

/** A request that is waiting for its response. It completes at most once. */
type OpenCall = { -readonly [Name in keyof Call]: Call[Name] };

/** Records the requests of all clients in the order in which they started. */
export class Calls {
  readonly #calls = new Set<OpenCall>();

  begin(who: string, command: Command, beganAt: number): OpenCall | undefined {
    const plain = plainOf(command);
    if (plain === undefined) return undefined;
    const key = command.kind === 'once' ? command.key : undefined;
    const call = {
      who,
      command: plain,
      key,
      beganAt,
      endedAt: Infinity,
      result: undefined,
      attempts: 1,
    };
    this.#calls.add(call);
    return call;
  }

  end(call: OpenCall, outcome: Outcome<QueueResult>, endedAt: number): void {
    // A rejected proposal has no effect.
    if (outcome.kind === 'refused') this.#calls.delete(call);
    if (outcome.kind !== 'committed') return;
    call.endedAt = endedAt;
    call.result = outcome.result;
  }

  /**
   * Returns the recorded requests. Attempts with the same idempotency key are merged into one request that lasts from
   * the first attempt to the first response.
   */
  requests(): Call[] {
    const requests: Call[] = [];
    const byKey = new Map<string, OpenCall>();
    for (const call of this.#calls) {
      const known = call.key === undefined ? undefined : byKey.get(call.key);
      if (known === undefined) {
        const request = { ...call };
        requests.push(request);
        if (call.key !== undefined) byKey.set(call.key, request);
        continue;
      }
      known.attempts += 1;
      if (call.endedAt >= known.endedAt) continue;
      known.endedAt = call.endedAt;
      known.result = call.result;
    }
    return requests;
  }
}

/**
 * Returns an unanswered copy of each retried request that may have been applied twice. This is possible only if the
 * history spans enough log time for an idempotency key to expire.
 */
export function possibleDuplicates(requests: readonly Call[]): Call[] {
  const times = requests.flatMap(({ result }) =>
    result?.ok === true && result.kind === 'received'
      ? result.deliveries.flatMap((each) => [each.message.publishedAt, each.leaseExpiresAt])
      : [],
  );
  if (Math.max(...times) - Math.min(...times) < REQUEST_MS) return [];
  return requests
    .filter(({ attempts, result }) => attempts > 1 && result !== undefined)
    .map((call) => ({ ...call, endedAt: Infinity, result: undefined }));
}

function plainOf(command: Command): PlainCommand | undefined {
  switch (command.kind) {
    case 'once':
      return command.command;
    case 'compare-states':
    case 'raise-version':
    case 'create-token':
    case 'delete-token':
    case 'require-tokens':
    case 'restore-begin':
    case 'restore-chunk':
    case 'restore-end':
    case 'resume-restored':
      return undefined;
    default:
      return command;
  }
}

/** A message that a client received. */
interface Seen {
  readonly topicNumber: number;
  readonly message: Message;
  readonly topic: string;
  /** When a client first received the message. */
  seenAt: number;
}

/** The delivery that a token identifies. */
interface Delivered {
  readonly topicNumber: number;
  readonly sequence: number;
  readonly delivery: number;
}

/** A message as it was published, and the first request that published its body. */
interface Origin {
  readonly call: Call;
  readonly message: NewMessage;
}

/** Indexes the messages that clients published and received. Message bodies must be unique. */
export class SeenMessages {
  /** Received messages, keyed by `<topic number>-<sequence>`. */
  readonly seen = new Map<string, Seen>();
  readonly #origins = new Map<string, Origin>();
  readonly #tokens = new Map<string, Delivered>();

  constructor(calls: readonly Call[]) {
    for (const call of calls) {
      if (call.command.kind === 'publish') this.#publish(call, call.command);
      this.#recordReceived(call);
    }
  }

  originOf(body: Uint8Array | string): Origin | undefined {
    return this.#origins.get(textOf(body));
  }

  deliveryOf(token: Uint8Array): Delivered | undefined {
    return this.#tokens.get(hexOf(token));
  }

  /** Describes the first received message that does not match any publish, if there is one. */
  findInvented(): string | undefined {
    for (const { topic, message } of this.seen.values()) {
      const { sequence, body, key, priority } = message;
      const origin = this.originOf(body)?.message;
      if (origin === undefined) return `message ${sequence} in ${topic} was never published`;
      if (key !== origin.key || priority !== (origin.priority ?? PRIORITY_DEFAULT)) {
        return `message ${sequence} in ${topic} has a different key or priority than it was published with`;
      }
    }
    return undefined;
  }

  #publish(call: Call, { messages }: Publish): void {
    for (const message of messages) {
      const text = textOf(bufferOf(message.body));
      if (!this.#origins.has(text)) this.#origins.set(text, { call, message });
    }
  }

  #recordReceived(call: Call): void {
    const { result } = call;
    if (result?.ok !== true) return;
    if (result.kind === 'popped') this.#recordMessage(call, result.topicNumber, result.message);
    if (result.kind !== 'received') return;
    for (const { message, token, deliveries } of result.deliveries) {
      const { topicNumber } = result;
      this.#recordMessage(call, topicNumber, message);
      const delivered = { topicNumber, sequence: message.sequence, delivery: deliveries };
      this.#tokens.set(hexOf(token), delivered);
    }
  }

  #recordMessage({ command, endedAt }: Call, topicNumber: number, message: Message): void {
    const id = `${topicNumber}-${message.sequence}`;
    const known = this.seen.get(id);
    if (known !== undefined) known.seenAt = Math.min(known.seenAt, endedAt);
    else if ('topic' in command)
      this.seen.set(id, { topicNumber, message, topic: command.topic, seenAt: endedAt });
  }
}

const textOf = (body: Uint8Array | string): string => Buffer.from(body).toString('latin1');
const hexOf = (token: Uint8Array): string => Buffer.from(token).toString('hex');

/** A message that was added to a topic, as far as clients can tell. */
export interface Added {
  readonly topicNumber: number;
  readonly topic: string;
  readonly sequence: number;
  readonly who: string;
  /** The message as it was published. For a redriven message, this is the original. */
  readonly message: NewMessage;
  readonly beganAt: number;
  readonly endedAt: number;
  /** The first request that tried to publish the message. */
  readonly first: Call;
  /** The request whose response reported the message, if any. */
  readonly answered: Call | undefined;
}

/**
 * Returns all messages that are known to have been added to a topic. A message is known if it was reported in a publish
 * response or received by a client. The second case covers redrives and publishes that got no response. If a publish
 * was retried, any of its attempts may have added the message.
 */
export function additionsOf(calls: readonly Call[], messages: SeenMessages): Map<string, Added> {
  const added = new Map<string, Added>();
  for (const call of calls.toSorted((a, b) => a.endedAt - b.endedAt)) {
    const { command, result } = call;
    if (command.kind !== 'publish' || !result?.ok || result.kind !== 'published') continue;
    for (const [index, message] of freshOf(command.messages, result).entries()) {
      const sequence = result.firstSequence + index;
      const id = `${result.topicNumber}-${sequence}`;
      const first = messages.originOf(bufferOf(message.body))?.call ?? call;
      const { topicNumber } = result;
      const { who, beganAt } = first;
      const { topic } = command;
      const fields = { who, message, beganAt, endedAt: call.endedAt, first, answered: call };
      if (!added.has(id)) added.set(id, { topicNumber, topic, sequence, ...fields });
    }
  }
  for (const [id, { topicNumber, topic, message: seen, seenAt: endedAt }] of messages.seen) {
    const origin = messages.originOf(seen.body);
    if (added.has(id) || origin === undefined) continue;
    const { call: first, message } = origin;
    const { sequence } = seen;
    const fields = { who: 'unknown client', message, beganAt: first.beganAt, endedAt, first };
    added.set(id, { topicNumber, topic, sequence, ...fields, answered: undefined });
  }
  return added;
}

function freshOf(
  messages: readonly NewMessage[],
  { duplicate, repeated }: Published,
): readonly NewMessage[] {
  if (duplicate) return messages;
  const positions = new Set(repeated.map(({ position }) => position));
  return messages.filter((_, position) => !positions.has(position));
}
