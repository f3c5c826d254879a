import { FLOWS_PER_BATCH_MAX, type FlowPublished } from '@rrmq/contract/internal';
import { RrmqError } from '../common/error.ts';
import { coalesce } from '../platform/delay.ts';
import { performance } from '../platform/timers.ts';
import type { ApiCaller, V1Request } from '../transport/api-caller.ts';
import type { CallScope } from '../transport/call-scope.ts';
import { holdBack, sendHeldBack } from '../transport/held-back.ts';

/** A larger flow gains little from sharing a request. This limit also keeps a batch within the limit on dependencies. */
const FLOW_STEPS_MAX = 50;

/** A node applies a batch of this size in a few milliseconds. */
const BATCH_STEPS_MAX = 300;
const BATCH_CHARS_MAX = 256 * 1024;

/** A batch has the deadline of its first call. The other calls' deadlines can differ by this fraction of the timeout. */
const DEADLINE_TOLERANCE = 0.01;

/** How long to send no batches after one was refused, as by a proxy that does not route the endpoint. */
const REFUSED_MS = 60_000;

/** One call of `flows.publish()`. */
export interface FlowCall {
  /** The request that publishes only this flow. */
  readonly request: V1Request<'publishFlow'> & { readonly text: string };
  readonly steps: number;
  /** The length of the flow, with a copy of its options for each step, because the steps inherit its attributes. */
  readonly chars: number;
  /** Whether the call has a signal or an idempotency key, which must not affect other calls. */
  readonly needsOwnRequest: boolean;
  readonly scope: CallScope;
  /** The option of the call, if it was set. */
  readonly timeoutMs: number | undefined;
  readonly startedMs: number;
}

interface PendingFlow {
  readonly call: FlowCall;
  readonly resolve: (published: FlowPublished | undefined) => void;
  readonly reject: (error: unknown) => void;
}

const batchers = new WeakMap<ApiCaller, FlowBatcher>();

/**
 * Resolves to `undefined` if the flow has not been published and the caller must send a request of its own. That
 * request retries or reports whatever has kept the flow out of its batch.
 */
export function publishInBatch(api: ApiCaller, call: FlowCall): Promise<FlowPublished | undefined> {
  const batcher = batchers.get(api) ?? new FlowBatcher(api);
  batchers.set(api, batcher);
  return batcher.add(call);
}

/**
 * Combines the flows of one event loop iteration into a request with one idempotency key, and starts all requests in
 * call order. Each flow in a batch succeeds or fails alone, so a full or paused topic delays no other flow.
 */
class FlowBatcher {
  readonly #api: ApiCaller;
  #open: PendingFlow[] = [];
  #steps = 0;
  #chars = 0;
  #refusedUntilMs = 0;
  readonly #sendOpen = (): void => this.#flush();
  readonly #schedule = coalesce(() => sendHeldBack(this.#api));

  constructor(api: ApiCaller) {
    this.#api = api;
  }

  add(call: FlowCall): Promise<FlowPublished | undefined> {
    const { needsOwnRequest, steps, chars, startedMs } = call;
    const isAlone = needsOwnRequest || steps > FLOW_STEPS_MAX || startedMs < this.#refusedUntilMs;
    if (isAlone) return this.#sendAlone(call);
    if (!this.#fits(call)) this.#flush();
    this.#steps += steps;
    this.#chars += chars;
    holdBack(this.#api, this.#sendOpen);
    this.#schedule();
    return new Promise((resolve, reject) => void this.#open.push({ call, resolve, reject }));
  }

  #fits({ steps, chars, timeoutMs, startedMs, scope }: FlowCall): boolean {
    const first = this.#open[0]?.call;
    return (
      first !== undefined &&
      first.timeoutMs === timeoutMs &&
      Math.abs(startedMs - first.startedMs) <= scope.timeoutMs * DEADLINE_TOLERANCE &&
      this.#open.length < FLOWS_PER_BATCH_MAX &&
      this.#steps + steps <= BATCH_STEPS_MAX &&
      this.#chars + chars <= BATCH_CHARS_MAX
    );
  }

  #flush(): void {
    const [first, second] = this.#open;
    if (first === undefined) return;
    const batch = this.#open;
    [this.#open, this.#steps, this.#chars] = [[], 0, 0];
    if (second === undefined) this.#sendAlone(first.call).then(first.resolve, first.reject);
    else void this.#send(batch, first.call.scope);
  }

  async #sendAlone({ request, scope }: FlowCall): Promise<FlowPublished> {
    return (await this.#api.call(request, scope)).body;
  }

  async #send(batch: readonly PendingFlow[], scope: CallScope): Promise<void> {
    try {
      const text = `{"flows":[${batch.map(({ call }) => call.request.text).join(',')}]}`;
      const { body } = await this.#api.call({ name: 'publishFlowBatch', text }, scope);
      for (const [at, { resolve }] of batch.entries()) resolve(body.flows[at]?.published);
    } catch (error) {
      // The flows can be sent again only if no attempt can have published them.
      const isRefused = error instanceof RrmqError && error.outcome === 'none' && !error.retryable;
      if (isRefused) this.#refusedUntilMs = performance.now() + REFUSED_MS;
      for (const { resolve, reject } of batch) {
        if (isRefused) resolve(undefined);
        else reject(error);
      }
    }
  }
}
