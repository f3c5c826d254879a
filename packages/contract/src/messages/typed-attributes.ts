import {
  anyString,
  base64Schema,
  byName,
  object,
  shortText,
  strictObject,
  utf8Bytes,
  wellFormedText,
} from '../schemas/fields.ts';
import { ATTRIBUTES_MAX, KEY_BYTES_MAX, TYPED_ATTRIBUTES_BYTES_MAX } from '../schemas/limits.ts';

/** Maximum size of a type name. It fits 256 characters of any script. */
const TYPE_BYTES_MAX = 1024;

const newAttributeSchema = strictObject({
  type: [shortText(TYPE_BYTES_MAX), 'Any type name, such as `String`, `Number` or `Binary`.'],
  value: [wellFormedText.exactOptional(), 'Text value.'],
  valueBase64: [base64Schema.exactOptional(), 'Base64-encoded value. Use instead of `value`.'],
}).refine(
  ({ value, valueBase64 }) => (value === undefined) !== (valueBase64 === undefined),
  'must have either value or valueBase64',
);

/** The typed attributes of a new message. */
export const newTypedAttributesSchema = byName(
  newAttributeSchema,
  ATTRIBUTES_MAX,
  KEY_BYTES_MAX,
).refine((attributes) => {
  let bytes = 0;
  for (const [name, { type, value = '', valueBase64 = '' }] of Object.entries(attributes)) {
    bytes += utf8Bytes(name + type + value) + decodedBytes(valueBase64);
  }
  return bytes <= TYPED_ATTRIBUTES_BYTES_MAX;
}, `must have at most ${TYPED_ATTRIBUTES_BYTES_MAX} bytes of names, types and values`);

function decodedBytes(base64: string): number {
  const padding = base64.endsWith('==') ? 2 : Number(base64.endsWith('='));
  return (base64.length / 4) * 3 - padding;
}

/** The `typedAttributes` field of a message in a response. */
export const typedAttributesField = [
  byName(
    object({
      type: anyString,
      value: anyString.exactOptional(),
      valueBase64: anyString.exactOptional(),
    }),
    Infinity,
    Infinity,
  ).exactOptional(),
  'Typed attributes by name. An attribute has `valueBase64` instead of `value` if its `type` starts with `Binary` or its value is not UTF-8.',
] as const;
