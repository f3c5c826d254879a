// Renders failure reasons, which are untrusted text and often hold a stack trace.

/** Escapes control characters other than tabs and line feeds, so that they can neither hide nor reorder text. */
export const printable = (text: string): string =>
  text.replaceAll('\r\n', '\n').replaceAll(/[^\P{Cc}\t\n]|\p{Bidi_Control}/gu, (char) => {
    return `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });

const linesOf = (reason: string): string[] => printable(reason).trim().split('\n');

const SUMMARY_CHARS_MAX = 200;

/** Returns the start of a reason, for places that have room for only one line. */
export function firstLineOf(reason: string): string {
  const [first = ''] = linesOf(reason);
  return first.length > SUMMARY_CHARS_MAX ? `${first.slice(0, SUMMARY_CHARS_MAX)}…` : first;
}

/** Matches the stack frames of libraries and of Node.js itself, which rarely explain a failure. */
const LIBRARY_FRAME = /^\s+at .*(?:node_modules|\bnode:)/;

function classOf(line: string): string | undefined {
  if (LIBRARY_FRAME.test(line)) return 'frame muted';
  return /^\s+at /.test(line) ? 'frame' : undefined;
}

/** Renders a reason in full, with library frames dimmed. The lines after the first can be collapsed. */
export function Reason({ text, isOpen }: { text: string; isOpen: boolean }) {
  const [first, ...rest] = linesOf(text);
  if (rest.length === 0) return <p class="reason">{first}</p>;
  return (
    <details class="reason" open={isOpen}>
      <summary>{first}</summary>
      {rest.map((line) => (
        <div class={classOf(line)}>{line || '\n'}</div>
      ))}
    </details>
  );
}
