/**
 * The web build has no thread that extends leases, because pages can share memory with a worker only if they are
 * cross-origin isolated. Handlers must yield often enough for the main thread to extend their leases.
 */

export class SharedLeaseTable {
  readonly shared = {
    beats: new Int32Array(),
    starts: new Int32Array(),
    parts: new Int32Array(),
    spared: new Uint8Array(),
    tokens: new Uint8Array(),
  };

  grow(): void {}

  beat(): void {}

  noteStart(): void {}

  /** Returns -1, which means that the delivery is not tracked. */
  add(): number {
    return -1;
  }

  spare(): void {}

  remove(): void {}
}

export class LeaseThread {
  /** Empty, because the URLs serve only to find an embedded queue, which needs Node.js. */
  readonly urls: readonly string[] = [];
  readonly started = Promise.resolve();

  watch(): () => void {
    return () => undefined;
  }

  updateNodes(): void {}

  stop(): void {}
}
