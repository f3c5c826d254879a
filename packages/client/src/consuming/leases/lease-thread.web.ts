/**
 * The web build has no thread that extends leases, because pages can share memory with a worker only if they are
 * cross-origin isolated. Handlers must yield often enough for the main thread to extend their leases.
 */
import type { BlockingPort } from './lease-thread.ts';

const ignore = (): void => undefined;

export class SharedLeaseTable {
  readonly shared = {
    beats: new Int32Array(),
    parts: new Int32Array(),
    spared: new Uint8Array(),
    timedOut: new Uint8Array(),
    tokens: new Uint8Array(),
  };

  grow(): void {}

  beat(): void {}

  /** Returns -1, which means that the delivery is not tracked. */
  add(): number {
    return -1;
  }

  spare(): void {}

  remove(): boolean {
    return false;
  }
}

export class LeaseThread {
  /** Empty, because the URLs serve only to find an embedded queue, which needs Node.js. */
  readonly urls: readonly string[] = [];
  readonly started = Promise.resolve();

  trackBlocking(): BlockingPort {
    return {
      join: ignore,
      leave: ignore,
      setBusy: ignore,
      enterHandler: ignore,
      leaveHandler: ignore,
      startExcusing: () => () => 0,
    };
  }

  watch(): () => void {
    return ignore;
  }

  updateNodes(): void {}

  stop(): void {}
}
