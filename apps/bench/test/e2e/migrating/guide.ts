import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';

const GUIDES = new URL('../../../../../docs/guides/', import.meta.url);

/** The migration guide for one library. */
export interface Guide {
  readonly rows: readonly { task: string; peer: string; rrmq: string }[];
  /** The topic settings that imitate the library's defaults. */
  readonly settings: object;
  /** The consumer options that imitate the library's defaults, if it needs any. */
  readonly options: object;
}

export function readGuide(library: string): Guide {
  const text = readFileSync(new URL(`migrating-from-${library.toLowerCase()}.md`, GUIDES), 'utf8');
  const rows = text
    .split('\n')
    .filter((line) => line.startsWith('|') && !/^\| *(?:Task +\||-)/.test(line))
    .map((line) => {
      const [, task = '', peer = '', rrmq = ''] = line.split('|').map((cell) => cell.trim());
      return { task, peer, rrmq };
    });
  const constants = /^const .*?;\n$/ms.exec(text)?.[0] ?? '';
  const code = `${constants} ({ settings, options })`;
  const defaults = runInNewContext(code, { options: {} }) as Omit<Guide, 'rows'>;
  return { rows, ...defaults };
}

/** Lists the names in a cell's code, except for objects before a dot and short placeholders such as `ms`. */
export function namesIn(cell: string): string[] {
  const code = cell.match(/`.+?`/g)?.join(' ') ?? '';
  return code.match(/\b[a-z]{4,}\b(?!\.)/gi) ?? [];
}
