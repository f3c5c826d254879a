import type { PeekedBody } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, once, topicPath } from '../api.ts';
import { Dialog, type DialogProps, Field, textOf } from '../parts/forms.tsx';
import { messageOf } from '../parts/notices.tsx';
import { go, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { base64Of, bytesOf, textIn } from './content.ts';

const FORMATS = { json: 'JSON', text: 'Text', base64: 'Bytes, as base64', file: 'A file' };
const TYPES = {
  json: '',
  text: 'text/plain; charset=utf-8',
  base64: 'application/octet-stream',
  file: '',
};

/** As base64 that fills the 8 MiB of a request; a larger file is not even read. */
const FILE_BYTES_MAX = 6 * 1024 * 1024;

type Format = keyof typeof FORMATS;

interface Draft {
  readonly format: Format;
  readonly text: string;
}

function draftOf(original: PeekedBody | undefined): Draft {
  if (original === undefined) return { format: 'json', text: '' };
  if (original.bodyBase64 === undefined)
    return { format: 'json', text: JSON.stringify(original.body, undefined, 2) };
  const text = textIn(bytesOf(original));
  // A text area would drop carriage returns.
  return text === undefined || text.includes('\r')
    ? { format: 'base64', text: original.bodyBase64 }
    : { format: 'text', text };
}

interface Props extends DialogProps {
  readonly topic: string;
  /** The message that the form begins with. */
  readonly original?: PeekedBody;
}

export function PublishDialog({ topic, original, onClose }: Props) {
  const [draft] = useState(() => draftOf(original));
  const [format, setFormat] = useState(draft.format);
  // The same message again, after an answer got lost, is published once.
  const [sent] = useState({ body: '', options: once() });
  const submit = async (form: FormData) => {
    const body = await encodeMessage(form, format);
    if (body !== sent.body) Object.assign(sent, { body, options: once() });
    const { messages } = await call<'publishMessages'>(`${topicPath(topic)}/messages`, {
      ...sent.options,
      body,
    });
    const told = `Published as ${messages[0]?.id}.`;
    if (original === undefined || !form.has('replaces')) return told;
    const removal = { action: 'delete', state: 'all', ids: [original.id] };
    await call(`${topicPath(topic)}/bulk`, {
      method: 'POST',
      body: removal,
      isRepeatable: true,
    }).catch((error: unknown) => {
      throw new Error(`${told} The original stays. ${messageOf(error)}`);
    });
    go(topicHref(topic));
    return `${told} The original was deleted.`;
  };
  return (
    <Dialog title={`Publish to ${topic}`} action="Publish" submit={submit} onClose={onClose}>
      <MessageFields original={original} format={format} draft={draft} setFormat={setFormat} />
      {original && may('manage', topic) && (
        <label class="check">
          <input type="checkbox" name="replaces" /> Delete the original afterwards
        </label>
      )}
    </Dialog>
  );
}

interface FieldsProps {
  readonly original: PeekedBody | undefined;
  readonly draft: Draft;
  readonly format: Format;
  readonly setFormat: (format: Format) => void;
}

function MessageFields({ original, draft, format, setFormat }: FieldsProps) {
  const { key = '', priority, attributes = {}, contentType } = original ?? {};
  return (
    <>
      <BodyField format={format} draft={draft} />
      <div class="fields">
        <Field label="Format">
          <select
            value={format}
            onChange={(event) => setFormat(event.currentTarget.value as Format)}
          >
            {Object.entries(FORMATS).map(([value, words]) => (
              <option key={value} value={value}>
                {words}
              </option>
            ))}
          </select>
        </Field>
        <Field label="Key">
          <input name="key" defaultValue={key} autocomplete="off" />
        </Field>
        <Field label="Priority">
          <input
            name="priority"
            type="number"
            min={0}
            placeholder="4"
            defaultValue={priority ?? ''}
          />
        </Field>
        <Field label="Delay (ms)">
          <input name="delayMs" type="number" min={0} placeholder="0" />
        </Field>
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
      <Field label="Attributes, as JSON">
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

function BodyField({ format, draft }: Pick<FieldsProps, 'format' | 'draft'>) {
  return format === 'file' ? (
    <Field label="File">
      <input name="body" type="file" required />
    </Field>
  ) : (
    <Field label="Body">
      <textarea
        name="body"
        rows={8}
        spellcheck={false}
        placeholder={format === 'json' ? '{"order": 1}' : ''}
        defaultValue={draft.text}
      />
    </Field>
  );
}

/** JSON goes into the request as it was typed: parsed and written again, long numbers would change. */
async function encodeMessage(form: FormData, format: Format): Promise<string> {
  const given = (name: string) => textOf(form, name) || undefined;
  const numberOf = (name: string) => (given(name) === undefined ? undefined : Number(given(name)));
  const attributes = parse('The attributes are', given('attributes') ?? '{}');
  const fields = {
    attributes,
    key: given('key'),
    priority: numberOf('priority'),
    delayMs: numberOf('delayMs'),
  };
  const text = textOf(form, 'body').replaceAll('\r\n', '\n');
  if (format === 'json') {
    parse('The body is', text);
    return `{"body":${text},${JSON.stringify(fields).slice(1)}`;
  }
  const file = form.get('body');
  if (!(file instanceof File)) {
    const bodyBase64 =
      format === 'text' ? base64Of(new TextEncoder().encode(text)) : text.replaceAll(/\s/g, '');
    return JSON.stringify({ ...fields, bodyBase64, contentType: given('contentType') });
  }
  if (file.size > FILE_BYTES_MAX)
    throw new RangeError('The file is larger than the 6 MiB that this page can publish.');
  const contentType = given('contentType') ?? (file.type || undefined);
  if (contentType === 'application/json') {
    form.set('body', await file.text());
    return encodeMessage(form, 'json');
  }
  return JSON.stringify({
    ...fields,
    bodyBase64: base64Of(new Uint8Array(await file.arrayBuffer())),
    contentType,
  });
}

function parse(subject: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new SyntaxError(`${subject} not JSON: ${messageOf(error)}`, { cause: error });
  }
}
