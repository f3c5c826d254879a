import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sum } from '../figures.ts';
import type { Run } from '../run.ts';
import { poll } from '../waiting.ts';
import type { ServerProcess } from './server-process.ts';

/** Counts of the work that a node has done. Unlike times, they hardly depend on the machine's load. */
export interface Activity {
  readonly requests: number;
  readonly entries: number;
  /** Number of synced writes to the log. */
  readonly syncs: number;
}

/**
 * Runs inside a node, which uses `fs.write` only for the synced writes to its log, and saves their count on SIGUSR2.
 * It is loaded from its source text, so it must not refer to anything else in this file.
 */
function countSyncs(folder: string): void {
  if (!process.getBuiltinModule('node:worker_threads').isMainThread) return;
  const fs = process.getBuiltinModule('node:fs');
  const write = fs.write as (...args: unknown[]) => void;
  let syncs = 0;
  Reflect.set(fs, 'write', (...args: unknown[]) => {
    syncs++;
    write(...args);
  });
  process.on('SIGUSR2', () => {
    fs.writeFileSync(`${folder}/${process.pid}.new`, String(syncs));
    fs.renameSync(`${folder}/${process.pid}.new`, `${folder}/${process.pid}`);
  });
}

/** Reads the activity of nodes of any release, provided that they were started with `preload`. */
export class ActivityMeter {
  readonly preload: string;
  readonly #folder: string;

  constructor(run: Run) {
    this.#folder = run.folder('activity');
    this.preload = join(this.#folder, 'count-syncs.cjs');
    writeFileSync(this.preload, `(${countSyncs.toString()})(${JSON.stringify(this.#folder)});`);
  }

  /** Starts counting. Returns a function that reports each node's activity since this call. */
  async watch(nodes: readonly ServerProcess[]): Promise<() => Promise<Activity[]>> {
    const watchNode = async (node: ServerProcess) => {
      const before = await this.#read(node);
      return async () => {
        const { requests, entries, syncs } = await this.#read(node);
        return {
          requests: requests - before.requests,
          entries: entries - before.entries,
          syncs: syncs - before.syncs,
        };
      };
    };
    const readers = await Promise.all(nodes.map(watchNode));
    return () => Promise.all(readers.map((read) => read()));
  }

  async #read(node: ServerProcess): Promise<Activity> {
    const file = join(this.#folder, String(node.pid));
    rmSync(file, { force: true });
    node.signal('SIGUSR2');
    await poll(`"${node.name}" to report its syncs`, () => existsSync(file));
    const lines = (await (await fetch(`${node.url}/metrics`)).text()).split('\n');
    const total = (metric: string) =>
      sum(lines.filter((line) => line.startsWith(metric)).map(parseSample));
    return {
      requests: total('rrmq_http_requests_total'),
      entries: total('rrmq_raft_last_index'),
      syncs: Number(readFileSync(file, 'utf8')),
    };
  }
}

const parseSample = (line: string): number => Number(line.slice(line.lastIndexOf(' ')));
