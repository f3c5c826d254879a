import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { MemoryStoreHost, QueueMachine, type QueueMachineOptions } from '@rrmq/queue';
import { walkStore } from '../../src/verify/store-walk.ts';
import { chunksOf, install } from './commands.ts';
import { MachineTarget } from './machine-target.ts';
import { logOf, openLogged } from './test-log.ts';

/**
 * What happens to a machine between two entries.
 *
 * - `slow-flush` starts a flush that takes one step per event, so it overlaps with later entries.
 * - `failing-commit` and `failing-sync` start a slow flush that runs out of disk space.
 * - `crash` and `kill` interrupt a slow flush and lose unflushed entries, which are then replayed.
 * - `reopen` closes the machine, verifies the store and opens a new machine.
 * - `move` switches to a new machine that has installed a snapshot.
 */
export type LifeEvent =
  | 'nothing'
  | 'flush'
  | 'slow-flush'
  | 'failing-commit'
  | 'failing-sync'
  | 'reopen'
  | 'crash'
  | 'kill'
  | 'move';

type LifeOptions = Omit<QueueMachineOptions, 'host'>;

/** A machine on an in-memory store that can be flushed, restarted and replaced between two entries. */
export class Life {
  readonly target: MachineTarget;
  readonly #options: LifeOptions;
  #host = this.#newHost();
  #generation = 1;
  /** The slow flush in progress. */
  #flush: Promise<unknown> | undefined;
  /** The store operations that are held back. It is `undefined` unless a slow flush is in progress. */
  #held: (() => void)[] | undefined;

  private constructor(options: LifeOptions) {
    this.#options = options;
    this.target = new MachineTarget(this.#newMachine());
  }

  static async begin(options: LifeOptions = {}): Promise<Life> {
    const life = new Life(options);
    await openLogged(life.target.machine, logOf(life.#host));
    return life;
  }

  async meet(event: LifeEvent): Promise<void> {
    const { stateHash } = this.target.machine;
    await this.#perform(event);
    assert.equal(this.target.machine.stateHash, stateHash);
  }

  /** Flushes the machine and returns the chunks of its snapshot. */
  async snapshot(): Promise<Buffer[]> {
    await this.#flushAll();
    return chunksOf(this.target.machine);
  }

  /** Switches to a new cluster that has restored a backup of the machine. */
  async restore(isPaused = false): Promise<void> {
    const { time, version, aheadMs } = this.target.machine;
    const chunks = await this.#leave();
    this.target.restore(await this.#open(), chunks, { time, version, aheadMs }, isPaused);
  }

  async #perform(event: LifeEvent): Promise<void> {
    switch (event) {
      case 'nothing':
        return this.#stepFlush();
      case 'flush':
        return this.#flushAll();
      case 'slow-flush':
        return this.#startFlush(undefined);
      case 'failing-commit':
        return this.#startFlush('commit');
      case 'failing-sync':
        return this.#startFlush('flush');
      case 'reopen':
        return this.#reopen();
      case 'crash':
      case 'kill':
        this.#host[event]();
        this.#flush = undefined;
        this.#held = undefined;
        return this.target.replace(await this.#open());
      case 'move':
        return this.#move();
      default:
        return event satisfies never;
    }
  }

  async #startFlush(failing: 'commit' | 'flush' | undefined): Promise<void> {
    if (this.#flush !== undefined) return this.#stepFlush();
    if (failing !== undefined) this.#host.failNext(failing, 'ENOSPC');
    this.#held = [];
    this.#flush = this.target.machine
      .flush(this.#hold())
      .catch((error: unknown) => assert.match(String(error), /ENOSPC/))
      .then(() => {
        this.#host.failNever();
        this.#flush = undefined;
        return this.#releaseAll();
      });
  }

  async #stepFlush(): Promise<void> {
    if (this.#flush === undefined) return;
    this.#held?.shift()?.();
    await setImmediate();
  }

  async #flushAll(): Promise<void> {
    this.#releaseAll();
    await this.#flush;
    await this.target.machine.flush();
  }

  #hold(): Promise<void> | undefined {
    const held = this.#held;
    return held && new Promise((resolve) => held.push(resolve));
  }

  #releaseAll(): void {
    for (const release of this.#held ?? []) release();
    this.#held = undefined;
  }

  async #reopen(): Promise<void> {
    await this.#flushAll();
    await this.target.machine.close();
    const store = await this.#host.open(this.#generation, logOf(this.#host));
    assert.equal((await walkStore(store, async () => undefined)).problem, undefined);
    await store.close();
    this.target.replace(await this.#open());
  }

  /** Closes the machine, switches to an empty store and returns the machine's snapshot. */
  async #leave(): Promise<Buffer[]> {
    const chunks = await this.snapshot();
    await this.target.machine.close();
    this.#host = this.#newHost();
    this.#generation = 1;
    return chunks;
  }

  async #move(): Promise<void> {
    const chunks = await this.#leave();
    const machine = await this.#open();
    this.#generation = 2;
    await install(machine, chunks, this.#generation);
    this.target.replace(machine);
  }

  #newHost(): MemoryStoreHost {
    return new MemoryStoreHost({ delay: () => this.#hold() });
  }

  #newMachine(): QueueMachine {
    return new QueueMachine({ ...this.#options, host: this.#host.mount() });
  }

  async #open(): Promise<QueueMachine> {
    const machine = this.#newMachine();
    await openLogged(machine, logOf(this.#host), this.#generation);
    return machine;
  }
}
