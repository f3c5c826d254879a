/**
 * The jobs of `upgrade-rehearsal.test.ts`, and the file in which its processes note every confirmed publish and every run of a
 * function. The body of a job alone determines its runs and its result, so the ledger needs nothing from the cluster.
 */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';

export type Wait = { readonly name: string } & (
  | { readonly kind: 'sleep'; readonly ms: number }
  | { readonly kind: 'signal' }
  | { readonly kind: 'child'; readonly topic: string; readonly waits: readonly Wait[] }
  | { readonly kind: 'fan-out'; readonly topic: string; readonly count: number }
);

/** A job runs one step at its start, and another after each wait. A job without waits is a plain job. */
export interface Body {
  readonly label: string;
  readonly waits: readonly Wait[];
}

export interface Confirmed {
  readonly topic: string;
  readonly id: string;
  readonly body: Body;
}

/** `by` is the name of the process. */
export type Entry = { readonly by: string } & (
  | ({ readonly kind: 'confirmed' } & Confirmed)
  | { readonly kind: 'ran'; readonly label: string }
);

/** The settings of a process that runs `e2e/clients/upgrade-app.ts` or `upgrade_app.py`. */
export interface AppSetup {
  readonly name: string;
  readonly role: 'worker' | 'producer';
  /** The directory of the build whose SDK the process uses. */
  readonly release: string;
  readonly urls: readonly string[];
  readonly token: string;
  readonly timeoutMs: number;
  readonly ledger: string;
  /** The topics that a worker consumes. */
  readonly topics: readonly string[];
  readonly concurrency: number;
  /** The duration of each function. */
  readonly workMs: number;
  /** The jobs that a producer publishes. */
  readonly orders: {
    readonly topic: string;
    readonly waits: readonly Wait[];
    readonly restMs: number;
    readonly approvalLag: number;
  };
}

/** Returns the result of a job that nothing interrupts, and adds the labels of its functions to `runs`. */
export function predict({ label, waits }: Body, runs: string[] = []): unknown {
  const work = (name: string): string => {
    runs.push(name);
    return `did ${name}`;
  };
  const waitFor = (wait: Wait): unknown => {
    const path = `${label}/${wait.name}`;
    switch (wait.kind) {
      case 'sleep':
        return null;
      case 'signal':
        return `signal for ${path}`;
      case 'child':
        return predict({ label: path, waits: wait.waits }, runs);
      case 'fan-out':
        return Array.from({ length: wait.count }, (_, index) => work(`${path}/${index}`));
    }
  };
  if (waits.length === 0) return work(label);
  const start = work(`${label}/start`);
  return [start, ...waits.flatMap((wait) => [waitFor(wait), work(`${label}/after-${wait.name}`)])];
}

export class Ledger {
  readonly file: string;
  readonly #entries: Entry[] = [];
  #readBytes = 0;

  constructor(file: string) {
    this.file = file;
    writeFileSync(file, '');
  }

  note(entry: Entry): void {
    appendFileSync(this.file, `${JSON.stringify(entry)}\n`);
  }

  get entries(): readonly Entry[] {
    const bytes = readFileSync(this.file);
    const end = bytes.lastIndexOf('\n') + 1;
    const lines = bytes.toString('utf8', this.#readBytes, end).split('\n').slice(0, -1);
    for (const line of lines) this.#entries.push(JSON.parse(line) as Entry);
    this.#readBytes = end;
    return this.#entries;
  }

  get confirmed(): Confirmed[] {
    return this.entries.filter((entry) => entry.kind === 'confirmed');
  }

  /** Describes each function that has not run exactly once for these jobs, or that belongs to none of them. */
  findWrongRuns(bodies: readonly Body[]): string[] {
    const predicted: string[] = [];
    for (const body of bodies) predict(body, predicted);
    const expected = new Set(predicted);
    const runners = new Map(predicted.map((label): [string, string[]] => [label, []]));
    for (const entry of this.entries)
      if (entry.kind === 'ran')
        runners.set(entry.label, [...(runners.get(entry.label) ?? []), entry.by]);
    return [...runners]
      .filter(([label, names]) => names.length !== 1 || !expected.has(label))
      .map(([label, names]) => `${label} was run by: ${names.join(', ') || 'no process'}`);
  }
}
