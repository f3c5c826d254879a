/** Something that was asked for, with the times of question and answer. */
export interface Operation {
  readonly beganAt: number;
  /** `Infinity`: no answer came. Then it took effect at any time from `beganAt` on, or never. */
  readonly endedAt: number;
}

/** What an object may do, one operation after another. */
export interface Specification<State, Op extends Operation> {
  readonly initial: State;
  /** The states in which the operation may leave it; none: it may not go like that, or without an answer: it does nothing. */
  readonly steps: (state: State, operation: Op) => readonly State[];
  /** Equal for equal states. */
  readonly keyOf: (state: State) => string;
}

/** What came of the windows of one history. */
export interface Findings<Op> {
  readonly windows: number;
  readonly ok: number;
  /** The search gave up, or did not know from which states to begin because it had given up before. */
  readonly unknown: number;
  /** The answered operations of a window that no order explains, and all that had begun before. */
  readonly violation:
    | { readonly window: readonly Op[]; readonly before: readonly Op[] }
    | undefined;
}

/** From where a window may begin: a state, and which operations without an answer have been used up. */
interface Start<State> {
  readonly state: State;
  readonly used: bigint;
}

interface Window<Op> {
  /** Operations that were answered. */
  readonly answered: readonly Op[];
  /** Operations without an answer that had begun by the end of the window. */
  readonly open: readonly Op[];
}

/**
 * Whether the operations of one object have an order that its specification allows and in which none comes before one
 * that had ended when it began: linearizability, by the search of Wing and Gong ("Testing and Verifying Concurrent
 * Objects", 1993), which visits no pair of state and done operations twice (Lowe, "Testing for Linearizability", 2016).
 *
 * The history is cut where all that was answered had ended: what comes before such a cut comes before all that follows,
 * so that each window is searched from all states in which the one before it may have ended. What has no answer goes
 * with these states, since it may still come. After `stepsMax` steps of the specification a window is given up: neither
 * right nor wrong, and so is what follows.
 */
export function searchHistory<State, Op extends Operation>(
  specification: Specification<State, Op>,
  operations: readonly Op[],
  stepsMax: number,
): Findings<Op> {
  const windows = windowsOf(operations);
  let starts: readonly Start<State>[] = [{ state: specification.initial, used: 0n }];
  for (const [ok, window] of windows.entries()) {
    const ends = new WindowSearch(specification, window, stepsMax).endsFrom(starts);
    const counts = { windows: windows.length, ok };
    if (ends === undefined)
      return { ...counts, unknown: windows.length - ok, violation: undefined };
    if (ends.length === 0) {
      const earlier = windows.slice(0, ok).flatMap(({ answered }) => answered);
      const before = [...earlier, ...window.open];
      return { ...counts, unknown: 0, violation: { window: window.answered, before } };
    }
    starts = ends;
  }
  return { windows: windows.length, ok: windows.length, unknown: 0, violation: undefined };
}

function windowsOf<Op extends Operation>(operations: readonly Op[]): Window<Op>[] {
  const inOrder = operations.toSorted((a, b) => a.beganAt - b.beganAt);
  const open = inOrder.filter(({ endedAt }) => endedAt === Infinity);
  const windows: { answered: Op[]; endedAt: number }[] = [];
  for (const operation of inOrder) {
    const { beganAt, endedAt } = operation;
    if (endedAt === Infinity) continue;
    const last = windows.at(-1);
    if (last === undefined || last.endedAt < beganAt) {
      windows.push({ answered: [operation], endedAt });
    } else {
      last.answered.push(operation);
      last.endedAt = Math.max(last.endedAt, endedAt);
    }
  }
  return windows.map(({ answered, endedAt }) => ({
    answered,
    open: open.filter(({ beganAt }) => beganAt <= endedAt),
  }));
}

/** Where a search is: which of the answered operations are done, besides. */
interface SearchNode<State> extends Start<State> {
  readonly done: bigint;
}

class WindowSearch<State, Op extends Operation> {
  readonly #specification: Specification<State, Op>;
  readonly #window: Window<Op>;
  #stepsLeft: number;

  constructor(specification: Specification<State, Op>, window: Window<Op>, stepsMax: number) {
    this.#specification = specification;
    this.#window = window;
    this.#stepsLeft = stepsMax;
  }

  /** All states in which the window may end; `undefined`: too many steps. */
  endsFrom(starts: readonly Start<State>[]): Start<State>[] | undefined {
    const all = (1n << BigInt(this.#window.answered.length)) - 1n;
    const seen = new Set<string>();
    const ends: Start<State>[] = [];
    const stack: SearchNode<State>[] = starts.map((start) => ({ ...start, done: 0n }));
    for (let node = stack.pop(); node !== undefined; node = stack.pop()) {
      const { state, used, done } = node;
      const key = `${done} ${used} ${this.#specification.keyOf(state)}`;
      if (seen.has(key)) continue;
      seen.add(key);
      // What has no answer and was not used by now may still be used in a later window.
      if (done === all) ends.push({ state, used });
      else stack.push(...this.#after(node));
      if (this.#stepsLeft < 0) return undefined;
    }
    return ends;
  }

  #after({ state, used, done }: SearchNode<State>): SearchNode<State>[] {
    const { answered, open } = this.#window;
    const left = answered.filter((_, at) => !has(done, at));
    const firstEnd = left.reduce((least, { endedAt }) => Math.min(least, endedAt), Infinity);
    const nodes: SearchNode<State>[] = [];
    for (const [at, operation] of open.entries()) {
      if (has(used, at) || operation.beganAt > firstEnd) continue;
      for (const next of this.#steps(state, operation)) {
        nodes.push({ state: next, used: used | (1n << BigInt(at)), done });
      }
    }
    for (const [at, operation] of answered.entries()) {
      // Nothing goes before what had ended when it began.
      if (has(done, at) || operation.beganAt > firstEnd) continue;
      for (const next of this.#steps(state, operation)) {
        nodes.push({ state: next, used, done: done | (1n << BigInt(at)) });
      }
    }
    return nodes;
  }

  #steps(state: State, operation: Op): readonly State[] {
    this.#stepsLeft -= 1;
    return this.#specification.steps(state, operation);
  }
}

const has = (set: bigint, at: number): boolean => ((set >> BigInt(at)) & 1n) === 1n;
