import { describe, expect, it } from '@jest/globals';
import { type ReclaimEvent, SpaceReclaimer } from '@rrmq/queue/internal';

const MIB = 2 ** 20;

/** A node whose file sizes and clock are set by the test. Sizes are in MiB. */
class TestNode {
  used = 0;
  file = 0;
  free = 10_000;
  /** Runs in the middle of each copy. */
  duringCopy: () => void = () => undefined;
  readonly events: ReclaimEvent['kind'][] = [];
  /** The second at which each copy started. */
  readonly starts: number[] = [];
  #nowMs = 0;
  #timer: (() => void) | undefined;

  constructor(id = 1, ids = [1]) {
    const space = () => ({
      usedBytes: this.used * MIB,
      unusedBytes: (this.file - this.used) * MIB,
    });
    const compactor = {
      get space() {
        return space();
      },
      compact: async (shouldContinue = () => true) => {
        this.starts.push(this.#nowMs / 1000);
        this.duringCopy();
        if (!shouldContinue()) return false;
        this.file = this.used;
        return true;
      },
    };
    const after = (_: number, callback: () => void) => {
      this.#timer = callback;
      return () => undefined;
    };
    new SpaceReclaimer({
      host: { compactor },
      clock: { monotonicMs: () => this.#nowMs, wallMs: () => this.#nowMs },
      timers: { after },
      afterMs: 30_000,
      freeBytes: () => this.free * MIB,
      membership: () => ({ id, ids }),
      onEvent: ({ kind }) => this.events.push(kind),
    }).start();
  }

  /** Stores `used` MiB of data for a number of seconds. */
  async hold(used: number, seconds = 1): Promise<void> {
    this.used = used;
    this.file = Math.max(this.file, used);
    for (let second = 0; second < seconds; second += 1) {
      this.#nowMs += 1000;
      this.#timer?.();
      for (let turn = 0; turn < 5; turn += 1) await Promise.resolve();
    }
  }
}

describe('reclaiming disk space', () => {
  it.each([
    [1000, 0, 0],
    [1000, 500, 500],
    [1000, 501, 1000],
    [16, 0, 0],
    [15, 0, 15],
  ])('turns a file of %i MiB with %i MiB of data into %i MiB', async (file, used, after) => {
    const node = new TestNode();
    await node.hold(file);
    await node.hold(used, 30);
    expect(node.file).toBe(file);
    await node.hold(used, 60);
    expect([node.file, node.events]).toEqual([after, after < file ? ['space-reclaimed'] : []]);
  });

  it('waits until a backlog has stopped draining', async () => {
    const node = new TestNode();
    for (let used = 1000; used > 0; used -= 2) await node.hold(used);
    expect(node.starts).toEqual([]);
    await node.hold(0, 31);
    expect([node.file, node.starts.length]).toEqual([0, 1]);
  });

  it.each([
    [20, 0],
    [60, 6],
  ])('handles an hour of backlogs every %i s with %i copies', async (everySeconds, copies) => {
    const node = new TestNode();
    for (let second = 0; second < 3600; second += everySeconds) {
      await node.hold(1000, 5);
      await node.hold(0, everySeconds - 5);
    }
    expect(node.starts).toHaveLength(copies);
  });

  it('reclaims again without a long pause if the file has not grown back', async () => {
    const node = new TestNode();
    await node.hold(1000);
    await node.hold(400, 31);
    await node.hold(0, 31);
    expect(node.file).toBe(0);
  });

  it('lets the members take turns', async () => {
    const ids = [7, 2, 4];
    const nodes = ids.map((id) => new TestNode(id, ids));
    for (const node of nodes) {
      await node.hold(1000);
      await node.hold(0, 60);
    }
    expect(nodes.map(({ starts }) => starts)).toEqual([[50], [32], [40]]);
  });

  it('warns once if the copy does not fit, and proceeds when it does', async () => {
    const node = new TestNode();
    node.free = 200;
    await node.hold(1000);
    await node.hold(100, 120);
    expect([node.starts, node.events]).toEqual([[], ['reclaim-postponed']]);
    node.free = 216;
    await node.hold(100);
    expect(node.file).toBe(100);
  });

  it('gives up when the disk fills during the copy, and retries after ten minutes', async () => {
    const node = new TestNode();
    node.duringCopy = () => (node.free = 10);
    await node.hold(1000);
    await node.hold(100, 31);
    [node.free, node.duringCopy] = [1000, () => undefined];
    await node.hold(100, 599);
    expect(node.events).toEqual(['reclaim-failed']);
    await node.hold(100);
    expect(node.file).toBe(100);
  });

  it('cancels the copy when a new backlog fills the file', async () => {
    const node = new TestNode();
    node.duringCopy = () => (node.used = 900);
    await node.hold(1000);
    await node.hold(100, 60);
    expect([node.starts.length, node.file, node.events]).toEqual([1, 1000, []]);
  });
});
