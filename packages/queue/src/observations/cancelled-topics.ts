/*
 * Tells which topics can hold the descendants of the jobs that are being cancelled, so that the other topics can keep
 * delivering. Finding the descendants themselves would take about as long as cancelling them. A node therefore notes
 * between which topics it has seen children being called or moved. The answer can include too many topics, but never too few.
 */

/** Applications call between far fewer pairs of topics. The limit bounds the memory that deleted topics leave behind. */
const LINKS_MAX = 10_000;

export class CancelledTopics {
  /** For each topic number, the topics in which its jobs can have children. */
  readonly #links = new Map<number, Set<number>>();
  #linkCount = 0;
  /** The links may lack the children of the flows up to this one. A job's descendants always have later flows. */
  #unknownThrough: number;
  #lastFlow: number;
  /** The topics of the jobs that are being cancelled, or `undefined` if their descendants can be anywhere. */
  #roots: Set<number> | undefined;
  /** The topics that the links reach from the roots. They are computed on demand. */
  #reached: Set<number> | undefined;

  /** `lastFlow` is the newest flow in the stored state, whose cancellations may be unfinished. */
  constructor(lastFlow: number) {
    this.#unknownThrough = lastFlow;
    this.#lastFlow = lastFlow;
    this.#roots = lastFlow === 0 ? new Set() : undefined;
  }

  /** Records that the cancellation of a job in one topic can reach another topic, because of a step of `flow`. */
  link(flow: number, from: number, to: number): void {
    this.#lastFlow = Math.max(this.#lastFlow, flow);
    const targets = this.#links.get(from) ?? new Set();
    if (targets.has(to)) return;
    this.#links.set(from, targets.add(to));
    this.#reached = undefined;
    this.#linkCount += 1;
    if (this.#linkCount <= LINKS_MAX) return;
    this.#links.clear();
    this.#linkCount = 0;
    this.#unknownThrough = this.#lastFlow;
    this.#roots = undefined;
  }

  /** Records the cancellation of a flow's descendants. Without the topic of the flow's job, it concerns every topic. */
  start(flow: number, topic: number | undefined): void {
    if (topic === undefined || flow <= this.#unknownThrough) this.#roots = undefined;
    else if (this.#roots?.has(topic) === false) {
      this.#roots.add(topic);
      this.#reached = undefined;
    }
  }

  /** Records that all cancellations have finished. */
  end(): void {
    this.#roots = new Set();
    this.#reached = undefined;
  }

  includes(topic: number): boolean {
    if (this.#roots === undefined) return true;
    this.#reached ??= this.#follow(this.#roots);
    return this.#reached.has(topic);
  }

  #follow(roots: ReadonlySet<number>): Set<number> {
    const reached = new Set([...roots].flatMap((root) => [...(this.#links.get(root) ?? [])]));
    // The loop also visits the topics that it adds.
    for (const topic of reached) for (const next of this.#links.get(topic) ?? []) reached.add(next);
    return reached;
  }
}
