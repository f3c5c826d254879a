import { checkTarget, selectOptions } from '../common/call-shapes.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import type { MessageFields } from '../messages/message-codec.ts';
import { type TopicTarget, encodeAddressed } from './addressed-message.ts';
import { withTraceContext } from './publishing.ts';

/** Validates a message without a client, and returns it as the JSON of the HTTP API, including its `topic`. */
export async function serializeMessage(
  target: TopicTarget,
  body: unknown,
  given: MessageFields,
  extra?: unknown,
): Promise<string> {
  checkTarget('enqueue', 'transaction, ', target, body);
  const fields = selectOptions('enqueue', 'transaction, topic, ', OPTIONS.stage, [
    body,
    given,
    extra,
  ]);
  checkOptions('A message', fields, OPTIONS.stage);
  const tracer = { api: { server: {} }, traced: withTraceContext };
  const { members, validation } = encodeAddressed(tracer, target, { ...fields, body }, 'message');
  await validation;
  return `{${members}}`;
}
