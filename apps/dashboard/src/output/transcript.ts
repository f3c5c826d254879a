import type { OutputEventBody } from '@rrmq/contract/internal';

/** Matches up to 20 rows of up to 100 characters, so that every block takes a bounded time to lay out. */
const BLOCK = /(?:[^\n]{1,100}\n?|\n){1,20}/gu;
const BLOCK_CHARS_MAX = 2000;

type Source = Pick<OutputEventBody, 'section' | 'step' | 'attempt' | 'at'>;

/** The text of a section. A part without a `source` marks a place where output was dropped. */
export interface Part {
  readonly key: number;
  readonly source?: Source;
  readonly blocks: string[];
}

export const TRUNCATED = 'Output was dropped here, because of a size limit or a full disk.';

/** The output of a job as text. It is grouped by section, so that the tokens of parallel steps do not mix. */
export class Transcript {
  readonly superseded = new Set<number>();
  readonly #parts: Part[] = [];
  readonly #openParts = new Map<number, Part>();
  blockCount = 0;
  isTruncated = false;

  /** Adds a value, given as JSON text. A string is added as it is, and any other value gets its own line. */
  add(source: Source, json: string): void {
    if (json === '""') return;
    let part = this.#openParts.get(source.section);
    if (part === undefined) {
      part = { key: this.#parts.length, source, blocks: [] };
      this.#parts.push(part);
      this.#openParts.set(source.section, part);
    }
    const { blocks } = part;
    this.blockCount -= blocks.length;
    const last = blocks.pop() ?? '';
    const text = json.startsWith('"')
      ? (JSON.parse(json) as string)
      : `${last === '' || last.endsWith('\n') ? '' : '\n'}${json}\n`;
    // Scanning the last block again for each of 200,000 tokens would take seconds.
    if (last.length + text.length <= BLOCK_CHARS_MAX && !text.includes('\n'))
      blocks.push(last + text);
    else for (const block of (last + text).match(BLOCK) ?? []) blocks.push(block);
    this.blockCount += blocks.length;
  }

  markTruncated(): void {
    this.#parts.push({ key: this.#parts.length, blocks: [TRUNCATED] });
    this.#openParts.clear();
    this.blockCount += 1;
    this.isTruncated = true;
  }

  /** Returns the parts with only the blocks from `start` up to `end`. */
  slice(start: number, end: number): Part[] {
    const parts: Part[] = [];
    let at = 0;
    for (const part of this.#parts) {
      if (at < end && at + part.blocks.length > start)
        parts.push({ ...part, blocks: part.blocks.slice(Math.max(0, start - at), end - at) });
      at += part.blocks.length;
    }
    return parts;
  }

  /** Formats the whole output for a file, with a heading for each section. */
  toText(): string {
    const texts = this.#parts.map(({ source, blocks }) => {
      if (source === undefined) return `--- ${TRUNCATED}\n`;
      const { step, attempt, section } = source;
      const owner = step === undefined ? 'Handler' : `Step ${JSON.stringify(step)}`;
      const mark = this.superseded.has(section) ? ' (superseded)' : '';
      const text = blocks.join('');
      return `--- ${owner}, attempt ${attempt}${mark}\n${text}${text.endsWith('\n') ? '' : '\n'}`;
    });
    return texts.join('');
  }
}
