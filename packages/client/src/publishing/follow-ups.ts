import {
  BODY_BYTES_MAX,
  MESSAGES_PER_CALL_MAX,
  RESULT_BYTES_MAX,
  TYPED_RESULT_BYTES_MAX,
} from '@rrmq/contract';
import { RrmqError, invalidCall } from '../common/error.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { isLargeResult, toResultMembers } from '../messages/json-value.ts';
import type { NewMessage } from '../messages/message-codec.ts';
import type { TypedJson } from '../messages/result-types.ts';
import { utf8Length } from '../platform/bytes.ts';
import { isBinary } from '../transport/body-json.ts';
import {
  type AddressedMessage,
  type TopicTarget,
  encodeAddressed,
  notValidated,
} from './addressed-message.ts';
import { type Publishing, isList } from './publishing.ts';

/** Maximum size of the follow-up messages of one ack. It leaves room for the token, and for any result that is not large. */
export const BYTES_MAX = BODY_BYTES_MAX - 1024 - RESULT_BYTES_MAX;

/** A message that is published atomically with an ack. */
export interface FollowUp<Body = unknown> extends Omit<NewMessage<Body>, 'recovered'> {
  readonly topic: TopicTarget;
}

/** The result and the follow-up messages of an ack. */
export interface AckPayload {
  /** JSON members, each with a leading comma. */
  readonly members: string;
  /** Upper bound for the size of `members`. Like a node, it does not count what base64 adds. */
  readonly bytes: number;
  readonly hasLargeResult: boolean;
  /** The topic of each follow-up message. */
  readonly topics: readonly string[];
  /** Set if a schema is asynchronous. The ack may be sent only after this promise resolves. */
  readonly validation: Promise<unknown> | undefined;
}

const NO_TOPICS: readonly string[] = [];

/** Returns the payload of an ack that has a serialized result and no follow-up messages. */
export function resultPayload(result: TypedJson | undefined): AckPayload | undefined {
  if (result === undefined) return undefined;
  const members = toResultMembers(result);
  return {
    members,
    bytes: utf8Length(members),
    hasLargeResult: isLargeResult(result.resultTypes === undefined ? result.json : members),
    topics: NO_TOPICS,
    validation: undefined,
  };
}

/** The follow-up messages of one delivery, serialized as they are added. */
export class FollowUps {
  readonly #publishing: Publishing;
  readonly #messages: AddressedMessage[];
  #bytes: number;

  /** Starts with the messages of `staged`, which stays unchanged. */
  constructor(publishing: Publishing, staged?: FollowUps) {
    this.#publishing = publishing;
    this.#messages = staged === undefined ? [] : [...staged.#messages];
    this.#bytes = staged === undefined ? 0 : staged.#bytes;
  }

  /** @throws {RrmqError} if the message is invalid, or if one ack cannot hold it in addition to the others. */
  add(topic: TopicTarget, message: NewMessage, name: string): void {
    if (this.#messages.length >= MESSAGES_PER_CALL_MAX) {
      const text = `One ack can publish at most ${MESSAGES_PER_CALL_MAX} messages. Split the work over several messages.`;
      throw invalidCall('invalid-body', text);
    }
    const encoded = encodeAddressed(this.#publishing, topic, message, name);
    const base64Bytes = isBinary(message.body) ? Math.floor(message.body.byteLength / 3) : 0;
    const bytes = this.#bytes + utf8Length(encoded.members) - base64Bytes + '{},'.length;
    if (bytes > BYTES_MAX) {
      const text = `The follow-up messages are ${bytes} bytes, but the limit for one ack is ${BYTES_MAX}. Store the data elsewhere and publish references.`;
      throw invalidCall('body-too-large', text);
    }
    this.#bytes = bytes;
    this.#messages.push(encoded);
  }

  /** Adds the messages of an ack's `publish` option. */
  addAll(messages: readonly FollowUp[]): this {
    if (!isList(messages))
      throw invalidCall('invalid-body', 'publish must be an array, such as [{ topic, body }].');
    for (const [index, message] of messages.entries()) {
      checkOptions('A follow-up message', message, OPTIONS.followUp);
      this.add(message.topic, message, `publish[${index}]`);
    }
    return this;
  }

  /**
   * Returns the payload of an ack with these messages and a serialized result.
   * @throws {RrmqError} `body-too-large` if a large result does not fit next to the messages.
   */
  payload(result: TypedJson | undefined): AckPayload | undefined {
    const plain = resultPayload(result);
    if (this.#messages.length === 0) return plain;
    const bytes = (plain?.bytes ?? 0) + this.#bytes;
    const hasLargeResult = plain?.hasLargeResult === true;
    const list = this.#messages.map(({ members }) => `{${members}}`).join(',');
    const sentBytes = plain?.hasLargeResult === true ? plain.bytes + utf8Length(list) : 0;
    if (sentBytes > TYPED_RESULT_BYTES_MAX) {
      const text = `The result and the follow-up messages are ${sentBytes} bytes, but the limit for one ack is ${TYPED_RESULT_BYTES_MAX}. Store the data elsewhere and use references.`;
      throw invalidCall('body-too-large', text);
    }
    const validations = this.#messages.flatMap(({ validation }) => validation ?? []);
    return {
      members: `${plain?.members ?? ''},"publish":[${list}]`,
      bytes,
      hasLargeResult,
      topics: this.#messages.map(({ topic }) => topic),
      validation: validations.length === 0 ? undefined : this.#validated(validations),
    };
  }

  /** Waits for the validators. One that hangs fails the ack, because the lease is not extended in the meantime. */
  #validated(validations: readonly Promise<unknown>[]): Promise<unknown> {
    const validated = this.#publishing.api.pending
      .runUncounted({}, (scope) => scope.race(Promise.all(validations)))
      .catch((error: unknown) => {
        const isTimeout = error instanceof RrmqError && error.retryable;
        throw isTimeout ? notValidated('the follow-up messages', error) : error;
      });
    validated.catch(() => undefined);
    return validated;
  }
}
