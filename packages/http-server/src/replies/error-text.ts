/**
 * Maximum length in bytes of a name quoted in an error. Two names and the advice must fit within the 300-character
 * limit of `detail`.
 */
const NAME_BYTES_MAX = 64;

/** Characters that are invisible or that a terminal would interpret. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Quotes user-supplied text for an error message. Escapes unprintable characters and truncates long text. */
export function quote(text: string): string {
  let shown = '';
  let bytes = 0;
  for (const character of text) {
    const escaped = JSON.stringify(character).slice(1, -1).replace(UNPRINTABLE, toAscii);
    bytes += Buffer.byteLength(escaped);
    if (bytes > NAME_BYTES_MAX) return `"${shown}..."`;
    shown += escaped;
  }
  return `"${shown}"`;
}

/** Replaces everything except printable ASCII with `\uXXXX` escapes. */
export const toAscii = (text: string): string =>
  text.replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/**
 * Returns a topic's URL path for use in an error message. Uses a placeholder if the name is long or needs
 * percent-encoding.
 */
export const topicPath = (topic: string): string =>
  `/v1/topics/${/^\w[\w.-]{0,39}$/.test(topic) ? topic : '{topic}'}`;

export { asSentence, withPeriod } from '@rrmq/contract/internal';
