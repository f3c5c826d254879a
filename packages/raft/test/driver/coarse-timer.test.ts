import { describe, expect, it } from '@jest/globals';
import { CoarseTimer } from '../../src/driver/coarse-timer.ts';
import { VirtualTime } from '../transport/support/virtual-time.ts';

class Bell {
  readonly time = new VirtualTime();
  readonly rungAtMs: number[] = [];
  /** Set while the process is paused. Timers that expire during the pause fire when it resumes. */
  heldUp: (() => void)[] | undefined;
  readonly timer = new CoarseTimer({ timers: this, clock: this.time }, () =>
    this.rungAtMs.push(this.time.now()),
  );

  after(ms: number, callback: () => void): () => void {
    return this.time.after(ms, () => {
      if (this.heldUp === undefined) callback();
      else this.heldUp.push(callback);
    });
  }

  afterIo(callback: () => void): void {
    this.after(0, callback);
  }

  set(inMs: number): void {
    this.timer.set(this.time.now(), inMs);
  }
}

describe('a coarse timer', () => {
  it('fires once at its deadline', () => {
    const bell = new Bell();
    bell.set(50);
    bell.time.pass(200);
    expect(bell.rungAtMs).toEqual([50]);
  });

  it('does not fire while its deadline keeps being postponed', () => {
    const bell = new Bell();
    for (let turn = 0; turn < 10; turn += 1) {
      bell.set(50);
      bell.time.pass(40);
    }
    expect(bell.rungAtMs).toEqual([]);
    bell.time.pass(200);
    expect(bell.rungAtMs).toEqual([410]);
  });

  it('fires only once when moved to an earlier deadline', () => {
    const bell = new Bell();
    bell.set(50);
    bell.set(10);
    bell.time.pass(200);
    expect(bell.rungAtMs).toEqual([10]);
  });

  it('honors a new deadline after its timer expired during a pause', () => {
    const bell = new Bell();
    bell.set(50);
    const heldUp: (() => void)[] = [];
    bell.heldUp = heldUp;
    bell.time.pass(2_000);
    bell.heldUp = undefined;
    bell.set(50);
    for (const callback of heldUp) callback();
    bell.time.pass(5_000);
    expect(bell.rungAtMs).toEqual([2_050]);
  });

  it('does not fire if it is stopped while waiting for the remaining time', () => {
    const bell = new Bell();
    bell.set(50);
    bell.time.pass(40);
    bell.set(50);
    bell.time.pass(20);
    bell.timer.stop();
    bell.time.pass(200);
    expect(bell.rungAtMs).toEqual([]);
  });
});
