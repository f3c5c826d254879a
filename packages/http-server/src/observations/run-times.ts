/** Maximum number of pairs of a topic and a job name, which takes about 2 MB. */
const NAMES_MAX = 10_000;

/** Each success shortens the longest run time by this factor, so that one outlier is eventually forgotten. */
const RUN_DECAY = 0.999;

/** Remembers how long the successful jobs of each name have recently taken at most. */
export class RunTimes {
  readonly #longestMs = new Map<string, number>();

  longestMs(topicNumber: number, name: string): number {
    return this.#longestMs.get(`${topicNumber} ${name}`) ?? 0;
  }

  add(topicNumber: number, name: string, runMs: number): void {
    const key = `${topicNumber} ${name}`;
    this.#longestMs.set(key, Math.max((this.#longestMs.get(key) ?? 0) * RUN_DECAY, runMs));
    if (this.#longestMs.size <= NAMES_MAX) return;
    const [oldest = ''] = this.#longestMs.keys();
    this.#longestMs.delete(oldest);
  }
}
