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

  toJSON(): string {
    return embed(this.line);
  }
}

/** Stands in for a `JsonSource` during serialization. The placeholder is random, so no message can contain it. */
const PLACEHOLDER = randomUUID();

/** The texts that the placeholders of the current serialization stand for, in order. */
let embedded: string[] = [];

function embed(source: string): string {
  embedded.push(source);
  return PLACEHOLDER;
}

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
  const parts = printable(stringify(value, indent)).split(`"${PLACEHOLDER}"`);
  let text = parts[0] ?? '';
  for (const [index, source] of embedded.entries())
    text += (isTerminal ? printable(source) : source) + (parts[index + 1] ?? '');
  return text;
}

function stringify(value: unknown, indent: number): string {
  embedded = [];
  try {
    return JSON.stringify(value, undefined, indent);
  } catch {
    // The value has a `bigint`. A replacer is several times slower, so only such a value gets one.
    embedded = [];
    const replace = (_name: string, each: unknown): unknown =>
      typeof each === 'bigint' ? embed(String(each)) : each;
    return JSON.stringify(value, replace, indent);
  }
}
