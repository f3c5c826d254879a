// The help and the OpenAPI document repeat some notes, because each command or endpoint is read on
// its own. The reference has each of these notes once, on its shared page.
import { ID_HELP } from '../../apps/cli/src/hints.ts';
import { ENDING } from '../../packages/contract/src/calls/watching.ts';
import { anchorOf, wrapped } from './markdown.ts';

interface SharedNote {
  readonly file: string;
  readonly title: string;
  readonly text: string;
  /** The sentence that replaces the note. Its words in brackets become the link. */
  readonly pointer: string;
}

export const JOB_IDS: SharedNote = {
  file: 'shared-options.md',
  title: 'Job IDs',
  text: ID_HELP,
  pointer: 'You can pass [a job ID or a deduplication ID].',
};

export const EVENT_STREAMS: SharedNote = {
  file: 'shared-parameters.md',
  title: 'Interrupted streams',
  text: ENDING,
  pointer: 'The stream can be [interrupted].',
};

const escapeWord = (word: string): string => word.replaceAll(/[^\w]/g, '\\$&');

/** Moves a note to its shared page, and links to it from the pages that had it. */
export function shareNote(
  pages: ReadonlyMap<string, string>,
  { file, title, text, pointer }: SharedNote,
): Map<string, string> {
  // Each page wraps the note in other places.
  const pattern = new RegExp(text.split(/\s+/).map(escapeWord).join('\\s+'), 'g');
  const link = pointer.replace(']', `](${file}#${anchorOf(title)})`);
  const section = [`## ${title}`, ...wrapped(text)].join('\n\n');
  return new Map(
    Array.from(pages, ([name, page]) => [
      name,
      name === file ? `${page}\n${section}\n` : page.replaceAll(pattern, link),
    ]),
  );
}
