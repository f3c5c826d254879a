/** Encodes messages that name their own topic, which are follow-up messages and flow steps. */
import { messageProblem, topicNameProblem } from '../common/api-schemas.ts';
import { RrmqError, invalidCall, invalidTopicName, reasonOf } from '../common/error.ts';
import { type Validator, validBody } from '../common/schema.ts';
import { SCHEMA, type TopicDefinition, type TopicTarget } from '../common/topic-definition.ts';
import { MessagingSpan, isTracing, withJobName } from '../common/tracing.ts';
import { encodeInline } from '../messages/detached-bodies.ts';
import {
  type MessageFields,
  type NewMessage,
  asReceived,
  bytesOf,
  encodeMessage,
  jobNameOf,
} from '../messages/message-codec.ts';
import type { Publishing } from './publishing.ts';

export type { TopicTarget };

/** The type of the bodies that can be published to a topic. */
export type InputOf<Target> = Target extends { publish(body: infer Input): unknown }
  ? Input
  : Target extends TopicDefinition<unknown, unknown, infer Input>
    ? Input
    : unknown;

export type MessageTracer = Pick<Publishing, 'api' | 'traced'>;

export interface AddressedMessage {
  readonly topic: string;
  /** The members of the message's JSON object, without the braces. */
  readonly members: string;
  /** Set if the schema is asynchronous. The promise rejects with a permanent error if the body is invalid. */
  readonly validation: Promise<unknown> | undefined;
}

/**
 * Validates and serializes a message, and adds the trace context. Errors refer to the message as `name`.
 * @throws {RrmqError} `invalid-topic-name` or `invalid-body`
 */
export function encodeAddressed(
  tracer: Pick<MessageTracer, 'traced'> & { readonly api: Pick<MessageTracer['api'], 'server'> },
  target: TopicTarget,
  message: NewMessage,
  name: string,
): AddressedMessage {
  const isHandle = typeof target === 'object' && target !== null;
  const topic = isHandle ? target.name : target;
  const nameProblem = topicNameProblem(topic);
  if (nameProblem !== undefined) throw invalidTopicName(nameProblem);
  const span = isTracing()
    ? MessagingSpan.create(topic, withJobName(tracer.api.server, jobNameOf(message)))
    : undefined;
  try {
    const fields = tracer.traced(message, span?.carrier());
    const json = encodeInline(encodeMessage(message.body, fields, `${name}.body`));
    const problem =
      bytesOf(message.body) === undefined ? findOptionProblem(fields) : messageProblem(json);
    if (problem !== undefined) throw invalidCall('invalid-body', `${name}: ${problem}.`);
    const validation = validateBody(isHandle ? target[SCHEMA] : undefined, message, `${name}.body`);
    span?.end();
    return { topic, members: `"topic":${JSON.stringify(topic)},${json.slice(1, -1)}`, validation };
  } catch (error) {
    span?.fail(error);
    throw error;
  }
}

/** Checks the options of a message without parsing its JSON body again. Most messages have none, and need no schema. */
function findOptionProblem(fields: MessageFields): string | undefined {
  const { text } = encodeMessage(null, fields);
  return text === '{"body":null}' ? undefined : messageProblem(text);
}

/** Validates and serializes the options that several messages share. Each JSON member has a leading comma. */
export function encodeSharedFields(
  tracer: MessageTracer,
  topic: string,
  fields: MessageFields,
): string {
  const { members } = encodeAddressed(tracer, topic, { ...fields, body: null }, 'options');
  return members.slice(`"topic":${JSON.stringify(topic)},"body":null`.length);
}

/** Throws if a body is invalid. With an asynchronous schema, the returned promise rejects instead. */
export function validateBody(
  schema: Validator<unknown> | undefined,
  message: NewMessage,
  name: string,
): Promise<unknown> | undefined {
  if (schema === undefined) return undefined;
  const validated = schema.validate(
    asReceived(message.body, message.contentType, name).received,
    name,
    jobNameOf(message),
  );
  if (!(validated instanceof Promise)) return void validBody(validated);
  const validation = validated.then(validBody, (error: unknown) => {
    throw notValidated(name, error);
  });
  // The message may be dropped, which leaves this promise without an observer.
  validation.catch(() => undefined);
  return validation;
}

/** Creates the error for a validator that threw or did not finish. */
export function notValidated(name: string, cause: unknown): RrmqError {
  return new RrmqError(`Could not validate ${name}: ${reasonOf(cause)}`, {
    code: 'invalid-body',
    outcome: 'none',
    retryable: false,
    ...(cause instanceof Error ? { cause } : {}),
  });
}
