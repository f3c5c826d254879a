// Reads JSON without parsing its values. Parsing would round 64-bit numbers, reorder keys and normalize escapes. Every
// function in this file expects valid JSON.

/** One property of an object, or one item of an array. */
export interface JsonMember {
  /** The property name, or the index of the item. */
  readonly name: string;
  /** The source text of the value, including any whitespace around it. */
  readonly source: string;
  /** Offset of `source` in the enclosing JSON. */
  readonly start: number;
}

/** Lists the members of an object or array in source order, including duplicate names. Other values have no members. */
export function jsonMembers(json: string): JsonMember[] {
  const members: JsonMember[] = [];
  let [depth, start] = [0, 0];
  let name: string | undefined;
  for (let at = 0; at < json.length; at++) {
    const char = json[at];
    if (char === '"') at = closingQuote(json, at);
    else if (char === '{' || char === '[') {
      if (depth++ === 0) start = at + 1;
    } else if (char === ':' && depth === 1) {
      name = JSON.parse(json.slice(start, at)) as string;
      start = at + 1;
    } else if (char === ',' ? depth === 1 : (char === '}' || char === ']') && depth-- === 1) {
      const source = json.slice(start, at);
      if (source.trim() !== '') members.push({ name: name ?? `${members.length}`, source, start });
      start = at + 1;
    }
  }
  return members;
}

/** Returns the source text of a top-level property. If the name occurs twice, the last value wins, as in `JSON.parse`. */
export const propertySource = (json: string, name: string): string | undefined =>
  jsonMembers(json).findLast((member) => member.name === name)?.source;

/** Removes line breaks, indentation and surrounding whitespace. Strings cannot contain raw line breaks, so no value changes. */
export const singleLineJson = (json: string): string =>
  json.replaceAll(/[\r\n][ \t\r\n]*/g, '').trim();

/** Removes all whitespace outside strings. */
export function compactJson(json: string): string {
  let compact = '';
  for (let at = 0; at < json.length;) {
    const open = json.indexOf('"', at);
    const start = open === -1 ? json.length : open;
    const end = closingQuote(json, start) + 1;
    compact += json.slice(at, start).replaceAll(/[ \t\r\n]+/g, '') + json.slice(start, end);
    at = end;
  }
  return compact;
}

/** Returns the offset of the quote that ends the string starting at `open`, or the end of the text if there is none. */
export function closingQuote(json: string, open: number): number {
  for (let at = json.indexOf('"', open + 1); at !== -1; at = json.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (json[at - 1 - backslashes] === '\\') backslashes++;
    if (backslashes % 2 === 0) return at;
  }
  return json.length;
}

/**
 * Returns the JSON fields that hold a JSON body in an exported line. A line cannot contain line breaks, and parsers
 * ignore whitespace around a value, so a body with either is repeated as a string in `bodyText`.
 */
export function exportedBodyFields(bodyText: string): string {
  const line = singleLineJson(bodyText);
  return `"body":${line}${line === bodyText ? '' : `,"bodyText":${JSON.stringify(bodyText)}`}`;
}
