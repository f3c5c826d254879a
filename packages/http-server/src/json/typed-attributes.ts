// Converts typed attributes between their JSON form and the form that the queue stores.
import { isUtf8 } from 'node:buffer';
import type { NewMessageBody, PeekedBody } from '@rrmq/contract/internal';
import type { NewMessage } from '@rrmq/queue';
import type { TypedAttribute } from '@rrmq/queue/internal';

/** Adds typed attributes to a message. An empty object adds nothing. */
export function withTypedAttributes(
  message: NewMessage,
  given: NonNullable<NewMessageBody['typedAttributes']>,
): NewMessage {
  const typedAttributes = Object.entries(given).map(([name, { type, value, valueBase64 }]) => ({
    name,
    type,
    value: value === undefined ? Buffer.from(valueBase64 ?? '', 'base64') : Buffer.from(value),
  }));
  if (typedAttributes.length === 0) return message;
  return { ...message, job: { ...message.job, typedAttributes } };
}

export function typedAttributesBody(
  attributes: readonly TypedAttribute[],
): PeekedBody['typedAttributes'] {
  return Object.fromEntries(
    attributes.map(({ name, type, value }) => [
      name,
      type.startsWith('Binary') || !isUtf8(value)
        ? { type, valueBase64: value.toString('base64') }
        : { type, value: value.toString() },
    ]),
  );
}
