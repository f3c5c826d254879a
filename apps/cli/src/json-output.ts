import { randomUUID } from 'node:crypto';
import { singleLineJson } from '@rrmq/contract/internal';
import { printable } from './terminal/text.ts';

/** JSON source text that `serializeJson` embeds without parsing it. This replaces `JSON.rawJSON`, which Node.js 20 lacks. */
export class JsonSource {
  readonly text: string;
  /** The text without line breaks and surrounding whitespace. */
  readonly line: string;

  constructor(text: string) {
    this.text = text;
    this.line = singleLineJson(text);
  }
}

/** Stands in for a `JsonSource` during serialization. The placeholder is random, so no message can contain it. */
const PLACEHOLDER = randomUUID();

/**
 * Serializes `value` as JSON. Control characters are escaped, which does not change the parsed value. Embedded source
 * text is escaped only for a terminal, so that piped message bodies keep their bytes.
 */
export function serializeJson(
  value: unknown,
  {
    indent = 0,
    isTerminal = false,
  }: { readonly indent?: number; readonly isTerminal?: boolean } = {},
): string {
  const sources: string[] = [];
  const replace = (_name: string, each: unknown): unknown => {
    if (typeof each === 'bigint') sources.push(String(each));
    else if (each instanceof JsonSource)
      sources.push(isTerminal ? printable(each.line) : each.line);
    else return each;
    return PLACEHOLDER;
  };
  const parts = printable(JSON.stringify(value, replace, indent)).split(`"${PLACEHOLDER}"`);
  return parts.map((part, index) => part + (sources[index] ?? '')).join('');
}
