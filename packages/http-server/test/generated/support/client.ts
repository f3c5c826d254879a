import { type V1Endpoint, v1Endpoints } from '@rrmq/contract';
import { type StepUpdateBody, deliveriesOf, tokenOfPart } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import type { Answer } from '../../support/node-under-test.ts';
import type { Listing } from './contents.ts';
import { isRelevant } from './relevance.ts';
import type { RequestStep } from './scenario.ts';
import { Placeholder } from './values.ts';

type Json = Record<string, unknown>;

/** A request whose placeholders have been filled in. */
export interface Request {
  readonly operationId: string;
  readonly method: string;
  readonly target: string;
  readonly params: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Json;
  readonly text: string | undefined;
}

/** The fields of successful responses that scenarios use. */
export interface ResponseBody extends ShownMessage {
  readonly messages?: readonly ShownMessage[];
  readonly settled?: readonly { token: string; count?: number; ok: boolean; already?: true }[];
  readonly nextCursor?: string | null;
  readonly goesOn?: boolean;
  readonly changed?: number;
  readonly cancelled?: number | boolean[];
  readonly suspended?: boolean;
  readonly duplicate?: boolean;
}

interface ShownMessage {
  readonly id?: string;
  readonly sequence?: number;
  readonly state?: string;
  readonly token?: string;
  readonly bodies?: readonly unknown[];
}

/** Returns the ID of the first message that a token covers. A redriven job is shown with another ID. */
function readMessageId(token: string): string {
  const [signed = '', offset = '0'] = token.split('.');
  const bytes = Buffer.from(signed, 'base64url');
  return `${bytes.readBigUInt64LE(0)}-${bytes.readBigUInt64LE(8) + BigInt(parseInt(offset, 10))}`;
}

export interface Lease {
  readonly topic: string;
  readonly token: string;
  /** The IDs of the messages that the token covers. */
  readonly ids: readonly string[];
}

/** The values that one request has used so far. */
interface Draft {
  readonly operationId: string;
  readonly topic: unknown;
  readonly nowMs: number;
  readonly leases: Set<Lease>;
  steps: number;
}

/** The operations that mostly select a leased message, so that they meet its steps and its output. */
const FOR_RUNNING_JOBS = new Set(['sendSignal', 'readOutput', 'getOutputChecksums']);

/** Remembers values from responses, and fills them into later requests. */
export class Client {
  /** All leases that the client has received, by token. */
  readonly leases = new Map<string, Lease>();
  /** The number of output events that have been accepted with each token. */
  readonly offsets = new Map<string, number>();
  /** The leases that the client has not settled, newest first. */
  #held: Lease[] = [];
  /** The leases that have ended with a suspension, newest first. */
  readonly #suspended: Lease[] = [];
  /** The latest `calls` step of each topic. */
  readonly #calls = new Map<string, { token: unknown; name: string; total: number }>();
  /** The IDs of all messages that have existed. */
  readonly #ids = new Set<string>();
  /** Values from earlier responses, newest first. */
  readonly #pools = new Map<string, string[]>();
  readonly #counts = new Map<string, number>();
  readonly #queue: QueueView;

  constructor(queue: QueueView) {
    this.#queue = queue;
  }

  /** Returns the request for a step, or `undefined` if the request has nothing to act on. */
  prepare(step: RequestStep, nowMs: number): Request | undefined {
    const { method, path, operation } = step.place;
    const { operationId } = operation;
    const topic = step.params['topic'];
    const draft = { operationId, topic, nowMs, leases: new Set<Lease>(), steps: 0 };
    const texts = (fields: unknown): Record<string, string> =>
      Object.fromEntries(
        Object.entries(this.#fill(fields, draft) ?? {}).map(([name, value]) => [name, `${value}`]),
      );
    const [params, query, headers] = [texts(step.params), texts(step.query), texts(step.headers)];
    if (Object.keys(params).length < Object.keys(step.params).length) return undefined;
    const body = (this.#fill(step.body, draft) ?? {}) as Json;
    if (operationId === 'addChildren' && !this.#aimAtCall(draft.topic, body)) return undefined;
    if (draft.leases.size > 0 && draft.leases.size < step.leasesMin) return undefined;
    const search = new URLSearchParams(query).toString();
    const filled = path.replaceAll(/\{(\w+)\}/g, (_, name: string) => params[name] ?? '');
    const target = search === '' ? filled : `${filled}?${search}`;
    const request = { operationId, method, target, params, query, body };
    const isWanted = () => step.isForced || isRelevant(this.#queue, request);
    if (!isWanted() || !repair(operationId, body) || !isWanted()) return undefined;
    if (step.body === undefined) return { ...request, headers, text: undefined };
    const { type, text } = encode(step.contentType, body);
    return { ...request, headers: { ...headers, 'Content-Type': type }, text };
  }

  /** Remembers the values in a successful response. */
  learn(
    { operationId, params, headers, body }: Request,
    answer: Answer,
    response: ResponseBody,
  ): void {
    const { topic = '' } = params;
    const settled = new Set(response.settled?.map(({ token }) => token));
    if (operationId !== 'extend' && operationId !== 'progress')
      this.#held = this.#held.filter(({ token }) => !settled.has(token));
    if (operationId === 'receive')
      for (const each of response.messages ?? []) this.#hold(topic, each);
    const lease = this.leases.get(String(body['token']));
    if (lease !== undefined && response.suspended === true) this.#suspended.unshift(lease);
    const steps = operationId === 'recordSteps' ? (body['steps'] as StepUpdateBody[]) : [];
    for (const { name, children: { total = 0 } = {} } of steps)
      if (total > 0) this.#calls.set(topic, { token: body['token'], name, total });
    if (operationId === 'resumeJob' && response.token !== undefined)
      this.#hold(topic, { token: response.token });
    if (operationId === 'publishFlow') this.#add('flows', response.id);
    if (operationId === 'createToken') this.#add('tokens', response.id);
    if ('Producer-Id' in headers) this.#next(`producer-sequence ${topic}`);
    this.#add(`cursor ${operationId}`, response.nextCursor ?? undefined);
    for (const [, cursor] of operationId === 'readOutput'
      ? answer.text.matchAll(/^id: (.+)$/gm)
      : [])
      this.#add(`output-cursor ${topic}`, cursor);
    this.#add('etag', answer.headers.etag);
  }

  /** Notes which leases have ended, and remembers all IDs, including those of copies and redriven messages. */
  learnListing(listing: Listing): void {
    this.#held = this.#held.filter(({ ids }) =>
      ids.some((id) => listing.get(id)?.state === 'leased'),
    );
    for (const [id, { topic }] of listing) {
      if (this.#ids.has(id)) continue;
      this.#ids.add(id);
      this.#add(`messages ${topic}`, id);
    }
  }

  #hold(topic: string, { token = '' }: ShownMessage): void {
    if (this.leases.has(token)) return;
    const [number, first] = readMessageId(token).split('-');
    const ids = Array.from(
      { length: deliveriesOf(token) },
      (_, offset) => `${number}-${Number(first) + offset}`,
    );
    const leases = [{ topic, token, ids }];
    // A token for a batch can also be split into one token per message.
    const [batch = ''] = token.split('.');
    for (const [at, each] of ids.length > 1 ? ids.entries() : [])
      leases.push({ topic, token: tokenOfPart(batch, { first: at, last: at }), ids: [each] });
    for (const lease of leases) this.leases.set(lease.token, lease);
    this.#held.unshift(...leases);
  }

  /** Makes a request publish children of the latest `calls` step of a topic. Returns false if there is none. */
  #aimAtCall(topic: unknown, body: Json): boolean {
    const { total = 0, ...step } = this.#calls.get(String(topic)) ?? {};
    const from = Number(body['from']) % total;
    const messages = (body['messages'] as unknown[]).slice(0, total - from);
    Object.assign(body, step, { from, messages });
    return total > 0;
  }

  /** Replaces placeholders, and omits the fields and items that have no value. */
  #fill(value: unknown, draft: Draft): unknown {
    if (value instanceof Placeholder) return this.#valueOf(value, draft);
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value))
      return value.map((item) => this.#fill(item, draft)).filter((item) => item !== undefined);
    const fields = Object.entries(value).map(([name, field]) => [name, this.#fill(field, draft)]);
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
  }

  #valueOf({ pool, index }: Placeholder, draft: Draft): unknown {
    const topic = String(draft.topic);
    switch (pool) {
      case 'lease':
        return this.#leaseOf(index, draft)?.token;
      case 'offset': {
        // The offset belongs to the token before it. It may repeat some events, or leave a gap.
        const count = this.offsets.get([...draft.leases].at(-1)?.token ?? '') ?? 0;
        return index === 8 ? count + 1 : Math.max(0, count - index);
      }
      case 'output-cursor':
        return at(this.#pools.get(`${pool} ${topic}`), index);
      case 'other-topic':
        return at(
          this.#queue.topics().filter((name) => name !== topic),
          index,
        );
      case 'messages': {
        const held = FOR_RUNNING_JOBS.has(draft.operationId) && index < 2 ? this.#held : [];
        const ids = held.flatMap((lease) => (lease.topic === topic ? lease.ids : []));
        return at(ids, index) ?? at(this.#pools.get(`messages ${topic}`), index);
      }
      case 'cursor':
        return at(this.#pools.get(`cursor ${draft.operationId}`), index);
      case 'etag':
        return index === 0 ? '*' : at(this.#pools.get(pool), index - 1);
      case 'new-step':
        return `step-${draft.steps++}`;
      case 'earlier-step':
        return draft.steps > 1 ? `step-${index % (draft.steps - 1)}` : undefined;
      case 'time':
        return new Date(draft.nowMs + index).toISOString();
      case 'idempotency-key':
        return `key-${this.#next(pool)}`;
      case 'producer-sequence':
        return (this.#counts.get(`${pool} ${topic}`) ?? 0) + 1;
      default:
        return at(this.#pools.get(pool), index);
    }
  }

  /** Selects a lease that the request does not use yet. The highest indexes may select one that has ended. */
  #leaseOf(index: number, { operationId, topic, leases }: Draft): Lease | undefined {
    const usual = operationId === 'resumeJob' ? this.#suspended : this.#held;
    const all = index < 8 ? usual : [...this.leases.values()];
    const lease = at(
      all.filter((each) => each.topic === topic && !leases.has(each)),
      index,
    );
    if (lease !== undefined) leases.add(lease);
    return lease;
  }

  #add(pool: string, value: string | undefined): void {
    if (value !== undefined) this.#pools.set(pool, [value, ...(this.#pools.get(pool) ?? [])]);
  }

  #next(counter: string): number {
    const count = (this.#counts.get(counter) ?? 0) + 1;
    this.#counts.set(counter, count);
    return count;
  }
}

const at = <Item>(items: readonly Item[] | undefined, index: number): Item | undefined =>
  items?.[index % items.length];

/** A body has far fewer invalid fields than this. */
const REPAIRS_MAX = 50;

/**
 * Removes the fields and items that the contract rejects, because JSON Schema cannot express all of its rules. Returns
 * false if the body cannot be made valid in that way.
 */
function repair(operationId: string, body: Json): boolean {
  const endpoints: Readonly<Record<string, V1Endpoint>> = v1Endpoints;
  const schema = endpoints[operationId === 'patchTopic' ? 'putTopic' : operationId]?.body;
  if (typeof schema !== 'object') return true;
  for (let repairs = 0; repairs < REPAIRS_MAX; repairs++) {
    const [issue, ...others] = schema.safeParse(body).error?.issues ?? [];
    if (issue === undefined) return true;
    // Most fields of a step are meant for other kinds of steps, so those are removed in one pass.
    for (const { path, message } of others)
      if (message.startsWith('is not allowed in a step')) removeAt(body, path);
    if (!removeAt(body, issue.path)) return false;
  }
  return false;
}

/** Removes the deepest value on a path. Returns false if the path leads to no value at all. */
function removeAt(parent: unknown, [key, ...rest]: readonly PropertyKey[]): boolean {
  if (key === undefined || typeof parent !== 'object' || parent === null || !(key in parent))
    return false;
  if (removeAt(Reflect.get(parent, key), rest)) return true;
  if (Array.isArray(parent)) parent.splice(Number(key), 1);
  else Reflect.deleteProperty(parent, key);
  return true;
}

function encode(type: string, body: Json): { readonly type: string; readonly text: string } {
  if (type === 'application/json') return { type, text: JSON.stringify(body) };
  if (type !== 'application/x-ndjson')
    return { type: 'text/plain', text: JSON.stringify(body['body'] ?? '') };
  const lines = (body['messages'] ?? [body]) as readonly unknown[];
  return { type, text: lines.map((line) => `${JSON.stringify(line)}\n`).join('') };
}
