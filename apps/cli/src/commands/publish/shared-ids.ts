// The jobs of an export are deduplicated against the topic, but not against each other. A list can have one
// deduplication ID twice, for example for a debounced job that is running and for its next version.
import type { NewMessage, PublishReceipt } from '@rrmq/client';

const idOf = ({ recovered, dedupId }: NewMessage): string | undefined => recovered && dedupId;

export class SharedIds {
  /** The deduplication IDs with which a job of the list has been added. */
  readonly #added = new Set<string>();

  /** Counts a job that an earlier run of the command has published. */
  noteSkipped(message: NewMessage): void {
    const id = idOf(message);
    if (id !== undefined) this.#added.add(id);
  }

  notePublished(batch: readonly NewMessage[], receipts: readonly PublishReceipt[]): void {
    for (const [index, message] of batch.entries())
      if (receipts[index]?.duplicate === false) this.noteSkipped(message);
  }

  /** Splits a batch before each job that depends on an earlier one's receipt. Publish each part before taking the next. */
  *split(batch: readonly NewMessage[]): Generator<NewMessage[]> {
    const pending = new Set<string>();
    let part: NewMessage[] = [];
    for (const message of batch) {
      const id = idOf(message);
      if (id !== undefined && pending.has(id)) {
        yield part;
        part = [];
        pending.clear();
      }
      const isShared = id !== undefined && this.#added.has(id);
      if (id !== undefined && !isShared) pending.add(id);
      const recovered = { ...message.recovered, sharesDedupId: true };
      part.push(isShared ? { ...message, recovered } : message);
    }
    yield part;
  }
}
