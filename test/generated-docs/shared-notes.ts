// The OpenAPI document repeats some notes, because each endpoint is read on its own. The reference
// has each of these notes once, and an application does not need those about the SDKs at all.
import { ENDING } from '../../packages/contract/src/calls/watching.ts';
import { wrapped } from './markdown.ts';

type Pages = Map<string, string>;

const escapeWord = (word: string): string => word.replaceAll(/[^\w]/g, '\\$&');

/** Matches the note about event streams, which each page wraps in other places. */
export const STREAM_NOTE = new RegExp(ENDING.split(/\s+/).map(escapeWord).join('\\s+'), 'g');

interface Move {
  /** Matches the note, and has the global flag. */
  readonly pattern: RegExp;
  /** The page and the title of the section that gets the note. */
  readonly file: string;
  readonly title: string;
  /** The text that replaces the note. */
  readonly pointer?: string;
}

/** Moves a note from all pages that have it to a new section at the end of one page. */
export function moveNote(pages: Pages, { pattern, file, title, pointer = '' }: Move): void {
  const [note] = [...pages.values()].join('\n').match(pattern) ?? [];
  if (note === undefined) throw new Error(`No page has the note "${title}".`);
  for (const [name, page] of pages) pages.set(name, page.replaceAll(pattern, pointer));
  pages.set(file, [pages.get(file), `## ${title}`, ...wrapped(note.trim())].join('\n\n'));
}
