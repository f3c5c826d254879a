import type { QueueView } from '../views/queue-view.ts';

type Source = Pick<QueueView, 'takeChangedTopics' | 'topics' | 'topic'>;

/** Tracks the topics that are paused by a restore, without reading idle topics again. This data is not replicated. */
export class RestorePauses {
  readonly #names = new Set<string>();

  /** Implements `QueueView.topicsPausedByRestore`. */
  read(queue: Source): ReadonlySet<string> {
    const changed = queue.takeChangedTopics(this);
    if (changed === undefined) this.#names.clear();
    for (const name of changed?.values() ?? queue.topics()) {
      if (queue.topic(name)?.paused.byRestore) this.#names.add(name);
      else this.#names.delete(name);
    }
    return this.#names;
  }
}
