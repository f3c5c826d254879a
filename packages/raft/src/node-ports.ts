// Clock, timers, randomness and peer authentication for Node.js.
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Clock, PeerAuth, Random, Timers } from './ports.ts';

/** The clocks of this machine. `monotonicMs` counts on while the process is stopped or starved. */
export class NodeClock implements Clock {
  monotonicMs(): number {
    return performance.now();
  }

  wallMs(): number {
    return Date.now();
  }
}

/** Timers of the event loop. */
export class NodeTimers implements Timers {
  after(delayMs: number, callback: () => void): () => void {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  }

  /** The check phase of the loop comes right after the poll phase, which delivers what the sockets hold. */
  afterIo(callback: () => void): void {
    setImmediate(callback);
  }
}

/** `Math.random`: fit for timeouts and jitter, not for secrets. */
export class NodeRandom implements Random {
  next(): number {
    return Math.random();
  }
}

const NONCE_BYTES = 32;

/**
 * HMAC-SHA256 with a secret that all nodes of the cluster are given; or, without one, no authentication: then proofs are
 * empty, and only empty ones are right.
 */
export class NodePeerAuth implements PeerAuth {
  #secret: string | undefined;
  readonly #bytes: (count: number) => Buffer;

  /** `bytes` is for simulations, whose randomness comes from a seed. */
  constructor(secret: string | undefined, bytes: (count: number) => Buffer = randomBytes) {
    this.#secret = secret;
    this.#bytes = bytes;
  }

  /** Takes another secret for the streams that are opened from now on; the others have proved themselves. */
  renew(secret: string | undefined): void {
    this.#secret = secret;
  }

  nonce(): Buffer {
    return this.#bytes(NONCE_BYTES);
  }

  prove(transcript: Buffer): Buffer {
    if (this.#secret === undefined) return Buffer.alloc(0);
    return createHmac('sha256', this.#secret).update(transcript).digest();
  }

  check(transcript: Buffer, proof: Buffer): boolean {
    const right = this.prove(transcript);
    return proof.length === right.length && timingSafeEqual(proof, right);
  }
}
