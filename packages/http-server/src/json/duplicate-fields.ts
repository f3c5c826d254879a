// `JSON.parse` keeps only the last value of a repeated field, which would turn `{"state":"dead","state":"all"}` into a
// different request.

/** Returns a name that appears twice in one object of valid JSON, if there is one. `value` is the parsed `text`. */
export function findDuplicateField(text: string, value: unknown): string | undefined {
  // Counting is several times faster than collecting the names, and nearly every request ends here.
  return countNames(text) === countFields(value) ? undefined : firstDuplicate(text);
}

const QUOTE = 0x22;
const COLON = 0x3a;
const BACKSLASH = 0x5c;

/** Returns the offset of the quote that ends the string at `start`. */
function closingQuote(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); ; end = text.indexOf('"', end + 1)) {
    let escapes = 0;
    while (text.charCodeAt(end - 1 - escapes) === BACKSLASH) escapes += 1;
    if (escapes % 2 === 0) return end;
  }
}

/** Counts the colons outside of strings, each of which follows a name. */
function countNames(text: string): number {
  let count = 0;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) at = closingQuote(text, at);
    else if (unit === COLON) count += 1;
  }
  return count;
}

/** Counts the fields of all objects. It uses no recursion, because small JSON has no limit on its depth. */
function countFields(value: unknown): number {
  let count = 0;
  const pending = [value];
  while (pending.length > 0) {
    const next = pending.pop();
    if (typeof next !== 'object' || next === null) continue;
    const children: readonly unknown[] = Array.isArray(next) ? next : Object.values(next);
    if (children !== next) count += children.length;
    for (const child of children) if (typeof child === 'object') pending.push(child);
  }
  return count;
}

function firstDuplicate(text: string): string | undefined {
  const open: Set<string>[] = [];
  let lastString = '';
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at];
    if (character === '{') open.push(new Set());
    else if (character === '}') open.pop();
    else if (character === '"') {
      const start = at;
      at = closingQuote(text, start);
      lastString = text.slice(start, at + 1);
    } else if (character === ':') {
      const name = String(JSON.parse(lastString));
      if (open.at(-1)?.has(name) === true) return name;
      open.at(-1)?.add(name);
    }
  }
  return undefined;
}
