import { BODY_BYTES_MAX, CHILDREN_MAX, MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { wrongCall } from '../common/call-shapes.ts';
import { invalidCall } from '../common/error.ts';
import { parseExact } from '../common/exact-json.ts';
import { SCHEMA, type TopicTarget, isTopicObject, topicName } from '../common/topic-definition.ts';
import type { JobParts } from '../handlers/job.ts';
import { encodeCost } from '../messages/cost.ts';
import { encodeInline } from '../messages/detached-bodies.ts';
import {
  type MessageFields,
  type NewMessage,
  bodyOf,
  encodeMessage,
} from '../messages/message-codec.ts';
import { utf8Length } from '../platform/bytes.ts';
import {
  type MessageTracer,
  encodeSharedFields,
  validateBody,
} from '../publishing/addressed-message.ts';
import { ChildDigests, digestMessage } from './child-digests.ts';
import type { CallManyOptions } from './child-options.ts';
import { fetchChildDigests } from './step-requests.ts';

/** The size at which a page takes no further child. It keeps the log entries of a fan-out small. */
const PAGE_CHARS_MAX = 1_000_000;

/** The part of a request that is reserved for the lease token, the step name and the topic name. */
const ENVELOPE_BYTES = 4096;

/** The children of one `job.callMany`. They are serialized at once, so that the handler cannot change them. */
export class ChildList {
  readonly topic: string;
  readonly digests: ChildDigests;
  /** Whether the step has the same bodies in another order, which `restoreOrder` has yet to apply. */
  isReordered = false;
  readonly #target: TopicTarget;
  readonly #fields: MessageFields;
  /** The JSON of each message, without the shared fields. */
  #messages: string[] = [];
  /** The index of each body's child, unless they are the same. */
  #indexes: readonly number[] | undefined;
  #largestBytes = 0;
  #sharedFields = '';

  /** @throws {RrmqError} If there are too many bodies, or a body is not JSON. */
  constructor(
    target: TopicTarget,
    bodies: readonly unknown[],
    fields: MessageFields,
    { identity, cost }: Pick<CallManyOptions, 'identity' | 'cost'>,
  ) {
    if (!Array.isArray(bodies))
      throw wrongCall('job.callMany', 'an array of bodies', 'stepName, topic, [body, body]');
    if (bodies.length > CHILDREN_MAX)
      throw invalidCall(
        'invalid-parameter',
        `job.callMany() can publish at most ${CHILDREN_MAX} children, but received ${bodies.length} bodies. Split them into several calls, or give each child more work.`,
      );
    this.topic = topicName(target);
    this.#target = target;
    this.#fields = fields;
    const content = { contentType: fields.contentType };
    const digests: string[] = [];
    const identified = new Map<string, string>();
    for (const [index, body] of bodies.entries()) {
      const message = encodeMessage(body, content, `bodies[${index}]`);
      const bytes =
        message.detached[0]?.bytes.length ?? utf8Length(message.text) - '{"body":}'.length;
      this.#largestBytes = Math.max(this.#largestBytes, bytes);
      const json = encodeInline(message);
      const own = typeof cost === 'function' ? cost(body, index) : cost;
      this.#messages.push(
        own === undefined
          ? json
          : `${json.slice(0, -1)},"cost":${encodeCost(own, `The cost of bodies[${index}]`)}}`,
      );
      const name = `identity(bodies[${index}])`;
      const value = identity?.(body, index);
      const digest = digestMessage(identity ? encodeInline(encodeMessage(value, {}, name)) : json);
      digests.push(digest);
      if (identity === undefined) continue;
      // Bodies that share an identity would match by position, and could get each other's results.
      const earlier = identified.get(digest);
      if ((value ?? null) === null || (earlier && digestMessage(earlier) !== digestMessage(json)))
        throw invalidCall(
          'invalid-parameter',
          `${name} is missing or not unique. Return a value such as an ID.`,
        );
      identified.set(digest, json);
    }
    this.digests = new ChildDigests(digests);
  }

  get total(): number {
    return this.#messages.length;
  }

  /** The size of the largest body, which lets the cluster refuse it before the first child. */
  get largestBytes(): number {
    return this.#largestBytes;
  }

  /** Moves each reordered message to the index of its child in step `name` of job `id`. */
  async restoreOrder(parts: JobParts, id: string, name: string): Promise<void> {
    if (!this.isReordered) return;
    const indexes = this.digests.findChildren(await fetchChildDigests(parts, id, name, this.total));
    if (indexes.includes(-1))
      throw invalidCall('lease-lost', 'Another run has changed the steps of the job.');
    const messages = [...this.#messages];
    for (const [at, index] of indexes.entries()) messages[index] = this.#messages[at] ?? '';
    this.#messages = messages;
    this.#indexes = indexes;
    this.isReordered = false;
  }

  /** Takes a value for each child, and returns the values in the order of the handler's bodies. */
  toBodyOrder<Value>(values: Value[]): Value[] {
    return this.#indexes?.map((index) => values[index] as Value) ?? values;
  }

  getMessage(index: number): NewMessage {
    const content = parseExact(this.#messages[index] ?? '{}') as Parameters<typeof bodyOf>[0];
    return { ...this.#fields, body: bodyOf(content) };
  }

  /** Validates the options and all bodies, and adds the trace context of the calling code. */
  async prepare(tracer: MessageTracer): Promise<void> {
    this.#sharedFields = encodeSharedFields(tracer, this.topic, this.#fields);
    const bytesMax = BODY_BYTES_MAX - ENVELOPE_BYTES - utf8Length(this.#sharedFields);
    const schema = isTopicObject(this.#target) ? this.#target[SCHEMA] : undefined;
    for (const [index, json] of this.#messages.entries()) {
      if (json.length > PAGE_CHARS_MAX && utf8Length(json) > bytesMax)
        throw invalidCall(
          'invalid-body',
          `bodies[${index}] does not fit into a request of ${BODY_BYTES_MAX} bytes. Store the data elsewhere, and pass a reference to it.`,
        );
      const validation = schema && validateBody(schema, this.getMessage(index), `bodies[${index}]`);
      if (validation !== undefined) await validation;
    }
  }

  /** Returns the comma-separated messages of the page that starts with the child `from`. */
  encodePage(from: number): string {
    const page: string[] = [];
    let chars = 0;
    for (const json of this.#messages.slice(from, from + MESSAGES_PER_CALL_MAX)) {
      chars += json.length + this.#sharedFields.length;
      if (page.length > 0 && chars > PAGE_CHARS_MAX) break;
      page.push(`${json.slice(0, -1)}${this.#sharedFields}}`);
    }
    return page.join(',');
  }
}
