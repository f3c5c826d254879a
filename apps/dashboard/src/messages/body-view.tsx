import { jsonMembers } from '@rrmq/contract/internal';
import { useMemo, useState } from 'preact/hooks';
import { saveFile } from '../components/download.tsx';
import { formatBytes, formatCount, plural } from '../format.ts';
import { type Content, bytesOf, textIn } from './content.ts';

/** Maximum number of characters to render, because a body can be up to 8 MiB. "Save body" downloads the whole body. */
const TEXT_CHARS_MAX = 100_000;
const HEX_BYTES_MAX = 1024;
const CHILDREN_PER_PAGE = 100;

/** Image types to preview. SVG is safe here, because an `img` element runs no scripts and loads no resources. */
const IMAGE = /^image\/(?:png|jpeg|gif|webp|avif|svg\+xml)(?=$|;)/i;

export function BodyView({ message, fileName }: { message: Content; fileName: string }) {
  const { bodyText, bodyBase64, contentType } = message;
  const [isRaw, setRaw] = useState(false);
  const bytes = useMemo(() => bytesOf(message), [bodyText, bodyBase64]);
  const text = useMemo(() => bodyText ?? textIn(bytes), [bodyText, bytes]);
  const imageType = IMAGE.exec(contentType)?.[0];
  const isJson = bodyText !== undefined;
  const plain = text === undefined ? hexOf(bytes) : clipped(text);
  return (
    <section class="card" aria-labelledby="body">
      <div class="heading">
        <h2 id="body">Body</h2>
        <span class="muted">
          {contentType}, {formatBytes(bytes.length)}
        </span>
        <div class="actions">
          {(isJson || imageType) && (
            <button aria-pressed={isRaw} onClick={() => setRaw(!isRaw)}>
              Raw
            </button>
          )}
          <button onClick={() => saveFile(`${fileName}${isJson ? '.json' : ''}`, [bytes])}>
            Save body
          </button>
        </div>
      </div>
      {isJson && !isRaw && <JsonTree source={bodyText} />}
      {imageType && !isRaw && (
        <img class="picture" alt="Job body" src={`data:${imageType};base64,${bodyBase64}`} />
      )}
      {(isRaw || (!isJson && !imageType)) && <pre>{plain}</pre>}
    </section>
  );
}

export function JsonTree({ source }: { source: string }) {
  return (
    <div class="tree">
      <JsonNode source={source} isOpen />
    </div>
  );
}

const clipped = (text: string): string =>
  text.length <= TEXT_CHARS_MAX
    ? text
    : `${text.slice(0, TEXT_CHARS_MAX)}… (${formatCount(text.length - TEXT_CHARS_MAX)} more characters)`;

function hexOf(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < Math.min(bytes.length, HEX_BYTES_MAX); at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const letters = row
      .map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.'))
      .join('');
    lines.push(`${at.toString(16).padStart(4, '0')}  ${hex.padEnd(47)}  ${letters}`);
  }
  if (bytes.length > HEX_BYTES_MAX)
    lines.push(`… (${plural(bytes.length - HEX_BYTES_MAX, 'more byte')})`);
  return lines.join('\n');
}

/** If a JSON body has more top-level fields than this, the fields start out collapsed so that the body renders quickly. */
const OPENED_MAX = 12;

/** Renders JSON from its source text, so that numbers, escapes, key order and duplicate keys appear as published. */
function JsonNode({ name, ...props }: { name?: string; source: string; isOpen: boolean }) {
  const source = props.source.trim();
  const members = useMemo(() => jsonMembers(source), [source]);
  const [isOpen, setOpen] = useState(props.isOpen);
  const [shown, setShown] = useState(CHILDREN_PER_PAGE);
  const label = name !== undefined && (
    <>
      <bdi class="key">{name}</bdi>:{' '}
    </>
  );
  if (!/^[[{]/.test(source)) {
    return (
      <div>
        {label}
        <bdi class={source.startsWith('"') ? 'string' : 'literal'}>{clipped(source)}</bdi>
      </div>
    );
  }
  const opensChildren = name === undefined && members.length <= OPENED_MAX;
  return (
    <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {label}
        <span class="muted">
          {source.startsWith('[')
            ? `[${plural(members.length, 'item')}]`
            : `{${plural(members.length, 'field')}}`}
        </span>
      </summary>
      {isOpen &&
        members
          .slice(0, shown)
          .map((each, index) => (
            <JsonNode key={index} name={each.name} source={each.source} isOpen={opensChildren} />
          ))}
      {isOpen && members.length > shown && (
        <button class="quiet" onClick={() => setShown(shown + CHILDREN_PER_PAGE)}>
          Show more
        </button>
      )}
    </details>
  );
}
