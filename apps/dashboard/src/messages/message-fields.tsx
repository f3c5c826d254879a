// Form fields for a message's body and attributes, and functions that encode their values as a JSON request.
import type { OptionIn, PeekedBody } from '@rrmq/contract/internal';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Choice, DurationField, durationOf } from '../components/fields.tsx';
import {
  Field,
  editedTextOf,
  exactTextOf,
  numberOf,
  parseJson,
  textOf,
} from '../components/forms.tsx';
import { type Content, base64Of, bytesOf, textIn } from './content.ts';
import { costOf } from './cost-field.tsx';
import { overridesOf } from './retry-fields.tsx';

const JSON_TYPE = 'application/json';

const FORMATS = { json: 'JSON', text: 'Text', base64: 'Base64', file: 'File' };
const TYPES = {
  json: '',
  text: 'text/plain; charset=utf-8',
  base64: 'application/octet-stream',
  file: '',
};

/** Maximum file size. Encoded as base64, a file of this size reaches the 8 MiB request limit. */
const FILE_BYTES_MAX = 6 * 1024 * 1024;

type Format = keyof typeof FORMATS;

interface Draft {
  readonly format: Format;
  readonly text: string;
}

function draftOf(original: Content | undefined): Draft {
  if (original === undefined) return { format: 'json', text: '' };
  const { bodyText = '', bodyBase64 } = original;
  if (bodyBase64 === undefined) return { format: 'json', text: bodyText };
  const text = textIn(bytesOf(original));
  // A `textarea` drops carriage returns, so use base64 for text that contains any.
  return text === undefined || text.includes('\r')
    ? { format: 'base64', text: bodyBase64 }
    : { format: 'text', text };
}

interface Props {
  /** The message that provides the form's initial values. */
  readonly original: (Content & Pick<PeekedBody, 'attributes'>) | undefined;
  readonly rows?: number;
  /** Extra fields to show next to the format selector. */
  readonly children: ComponentChildren;
}

export function MessageFields({ original, rows = 8, children }: Props) {
  const { attributes = {}, contentType } = original ?? {};
  const [draft] = useState(() => draftOf(original));
  const [format, setFormat] = useState(draft.format);
  return (
    <>
      {format === 'file' ? (
        <Field label="File">
          <input name="body" type="file" required />
        </Field>
      ) : (
        <Field label="Body">
          <textarea
            name="body"
            rows={rows}
            spellcheck={false}
            placeholder={format === 'json' ? '{"order": 1}' : ''}
            defaultValue={draft.text}
          />
        </Field>
      )}
      <div class="fields">
        <Choice
          name="format"
          label="Format"
          options={FORMATS}
          value={format}
          onChoice={setFormat}
        />
        {children}
      </div>
      {format !== 'json' && (
        <Field label="Content type">
          <input
            key={format}
            name="contentType"
            defaultValue={(format === draft.format && contentType) || TYPES[format]}
          />
        </Field>
      )}
      <Field label="Attributes (JSON)">
        <input
          name="attributes"
          placeholder='{"region": "eu"}'
          defaultValue={Object.keys(attributes).length === 0 ? '' : JSON.stringify(attributes)}
          autocomplete="off"
        />
      </Field>
    </>
  );
}

/** Renders the fields for a message's delay and time to live. */
export function TimingFields({ delayMs, ttlMs }: Record<'delayMs' | 'ttlMs', number | undefined>) {
  return (
    <>
      <DurationField name="delayMs" label="Delay" placeholder="none" value={delayMs} />
      <DurationField
        name="ttlMs"
        label="Time to live"
        minMs={1}
        placeholder="topic default"
        value={ttlMs}
      />
    </>
  );
}

export const attributesOf = (form: FormData): unknown =>
  parseJson('The attributes are', textOf(form, 'attributes') || '{}');

/** Reads the options that jobs and schedules share. An option without a field is copied from `original`. */
export const readOptions = (
  form: FormData,
  original: Pick<PeekedBody, 'key' | 'typedAttributes'> | undefined,
): Record<OptionIn<'schedule'>, unknown> => ({
  attributes: attributesOf(form),
  typedAttributes: original?.typedAttributes,
  key: editedTextOf(form, 'key', original?.key) || undefined,
  priority: numberOf(form, 'priority'),
  delayMs: durationOf(form, 'delayMs'),
  ttlMs: durationOf(form, 'ttlMs'),
  cost: costOf(form),
  ...overridesOf(form),
});

const withLineFeeds = (text: string): string => text.replaceAll(/\r\n?/g, '\n');

/** Returns whether the body, format and content type still have their initial values. */
export function isContentUnchanged(form: FormData, original: Content): boolean {
  const { format, text } = draftOf(original);
  return (
    textOf(form, 'format') === format &&
    withLineFeeds(exactTextOf(form, 'body')) === withLineFeeds(text) &&
    (format === 'json' ||
      editedTextOf(form, 'contentType', original.contentType) === original.contentType)
  );
}

/** Returns a JSON string that holds a binary body and its content type. */
const encodeBytes = (bytes: Uint8Array, contentType: string | undefined): string =>
  JSON.stringify({ bodyBase64: base64Of(bytes), contentType });

/**
 * Validates a JSON body and encodes it exactly as typed. Serializing the body again would round large numbers. A node
 * ignores whitespace around the value of `body`, so a body with such whitespace is sent as bytes.
 */
function encodeJson(text: string): string {
  parseJson('The body is', text);
  if (text === text.trim()) return `{"body":${text}}`;
  return encodeBytes(new TextEncoder().encode(text), JSON_TYPE);
}

/**
 * Returns a JSON string that holds the body and content type entered in the form. If the body of `original` was not
 * edited, its bytes are used, because a `textarea` normalizes line breaks.
 */
export async function encodeContent(form: FormData, original?: Content): Promise<string> {
  if (original?.bodyText !== undefined && isContentUnchanged(form, original))
    return encodeJson(original.bodyText);
  const [format, file] = [textOf(form, 'format'), form.get('body')];
  const given = textOf(form, 'contentType') || undefined;
  if (!(file instanceof File)) {
    const text = withLineFeeds(exactTextOf(form, 'body'));
    if (format === 'json') return encodeJson(text);
    if (format === 'text') return encodeBytes(new TextEncoder().encode(text), given);
    return JSON.stringify({ bodyBase64: text.replaceAll(/\s/g, ''), contentType: given });
  }
  if (file.size > FILE_BYTES_MAX)
    throw new RangeError('The file exceeds the 6 MiB limit for publishing from the dashboard.');
  const contentType = given ?? (file.type || undefined);
  if (contentType === JSON_TYPE) parseJson('The file is', await file.text());
  return encodeBytes(new Uint8Array(await file.arrayBuffer()), contentType);
}

/** Adds `fields` to the serialized JSON object in `content` without parsing `content`. */
export function encodeMessage(content: string, fields: object): string {
  const members = [content, JSON.stringify(fields)].map((text) => text.slice(1, -1));
  return `{${members.filter(Boolean).join()}}`;
}
