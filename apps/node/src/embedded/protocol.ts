// The messages between the caller's thread and the worker thread that runs the node. They are plain data, so it does not
// matter which realm created them.
import type { MessagePort } from 'node:worker_threads';

/** Gives a thread to a queue. Each queue has its own port, so a late message cannot reach the next one. */
export interface Assignment {
  readonly port: MessagePort;
  readonly environment: NodeJS.ProcessEnv;
}

export interface NodeOptions {
  /** An absolute path. If `undefined`, the data is kept in memory. */
  readonly dataDir: string | undefined;
  readonly port: number;
  readonly frozenAtMs: number | undefined;
  readonly logLevel: string;
}

export interface AdvanceRequest {
  readonly kind: 'advance';
  readonly ms: number;
  readonly waitForConsumers: boolean;
  readonly hangMs: number;
  readonly timeoutMs: number;
}

export interface IdleRequest {
  readonly kind: 'idle';
  readonly topics: readonly string[] | undefined;
  readonly timeoutMs: number;
}

export type Request =
  | { readonly kind: 'start'; readonly options: NodeOptions }
  | AdvanceRequest
  | IdleRequest
  | { readonly kind: 'now' }
  | { readonly kind: 'close' };

/** A request from the node to the SDK clients in the caller's thread. */
export type ClientQuery =
  | { readonly kind: 'inspect'; readonly hangMs: number }
  | { readonly kind: 'prepare-jump'; readonly keepsLeases: boolean }
  | { readonly kind: 'jumped'; readonly ms: number };

/** The response of one client or consumer to `inspect`. */
export interface Activity {
  /** Whether a request is under way that must reach the queue before the clock moves. */
  readonly isSending: boolean;
  /** Time on the queue's clock until the next job timeout. */
  readonly timeoutInMs?: number;
  /** The leases that will not end before a job timeout. */
  readonly hung?: { readonly topic: string; readonly leases: number; readonly leaseMs: number };
}

export type ToNode =
  | { readonly kind: 'request'; readonly id: number; readonly request: Request }
  | { readonly kind: 'pong'; readonly id: number; readonly activities: readonly Activity[] };

export type FromNode =
  /** `value` is the port for `start`, and the time for all other requests. */
  | { readonly kind: 'done'; readonly id: number; readonly value: number }
  | { readonly kind: 'rejected'; readonly id: number; readonly problem: Problem }
  /** The node has stopped because of a fatal error. */
  | { readonly kind: 'failed'; readonly problem: Problem }
  /** Asks for a `pong`, which also proves that the caller's event loop has run. */
  | { readonly kind: 'ping'; readonly id: number; readonly query: ClientQuery };

export type ProblemCode =
  | 'closed'
  | 'data-directory'
  | 'failed'
  | 'invalid-parameter'
  | 'port-unavailable'
  | 'step-conflict'
  | 'timeout';

export interface Problem {
  readonly code: ProblemCode;
  readonly message: string;
  readonly cause?: unknown;
}

/** An error of the embedded queue. */
export class EmbeddedError extends Error {
  override readonly name = 'EmbeddedError';
  readonly code: ProblemCode;

  constructor({ code, message, cause }: Problem) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** The end of the year 9999, which is the latest time that the API can represent. */
export const TIME_MS_MAX = 253_402_300_799_999;
