import type { OutputEventBody, SupersededBody } from '@rrmq/contract/internal';
import { Fifo } from '../common/fifo.ts';
import type { CallOptions } from '../common/options.ts';
import { emitWarning } from '../platform/runtime.ts';
import type { EventStreams, StreamEvent } from './event-streams.ts';
import { type WaitTarget, pinId } from './wait-target.ts';

/** A value that a job has emitted. */
export interface OutputEvent<Value = unknown> extends Omit<OutputEventBody, 'value'> {
  readonly value: Value;
}

/** Says that a retry replaces the values with this `section`. */
export type SupersededOutput = SupersededBody;

export interface OutputOptions extends CallOptions {
  /**
   * Starts after the event with this cursor. Default: the start of the output. A cursor from another job or from before
   * a restore causes `stale-cursor`.
   */
  readonly after?: string | undefined;
  /** Whether to wait for more output until the job has finished. Default: `true`. */
  readonly follow?: boolean | undefined;
  /** Called, in order with the values, when a retry replaces earlier values. Discard those of the notice's `section`. */
  readonly onSuperseded?: ((notice: SupersededOutput) => unknown) | undefined;
  /**
   * Called, in order with the values, where values were dropped because of a limit. Default: emits the warning
   * `RRMQ_OUTPUT_TRUNCATED`.
   */
  readonly onTruncated?: ((notice: { readonly cursor: string }) => unknown) | undefined;
}

/**
 * Yields the events of a job's output. It downloads them as fast as they arrive, because the cluster keeps the output of
 * a deleted job only briefly. The limit on a job's output bounds the buffer.
 */
export async function* readAhead(
  streams: EventStreams,
  params: WaitTarget,
  { after, follow }: OutputOptions,
  signal: AbortSignal,
): AsyncGenerator<StreamEvent, void, undefined> {
  const buffer = new Fifo<StreamEvent | 'end'>();
  let wake: (() => void) | undefined;
  const push = (entry: StreamEvent | 'end'): void => {
    buffer.push(entry);
    wake?.();
  };
  // A missing header or search parameter gives an application `null` or an empty string.
  const query = { after: after || undefined, follow: follow === false ? 'false' : undefined };
  const download = async (): Promise<void> => {
    for await (const event of streams.read(() => ({ name: 'readOutput', params, query }), signal)) {
      query.after = event.id ?? query.after;
      if (event.type === 'job') pinId(params, JSON.parse(event.data) as { id: string });
      else push(event);
    }
  };
  const downloaded = download().finally(() => push('end'));
  // The loop gets the error after the events that preceded it.
  downloaded.catch(() => undefined);
  for (let entry = buffer.shift(); entry !== 'end'; entry = buffer.shift()) {
    signal.throwIfAborted();
    if (entry === undefined) await new Promise<void>((resolve) => (wake = resolve));
    else yield entry;
  }
  await downloaded;
}

/** Passes a notice to the application's callback, and returns the callback's result. */
export function announceNotice(
  { type, data }: StreamEvent,
  { topic, id }: WaitTarget,
  { onSuperseded, onTruncated }: OutputOptions,
): unknown {
  if (type === 'superseded') return onSuperseded?.(JSON.parse(data) as SupersededOutput);
  if (onTruncated !== undefined) return onTruncated(JSON.parse(data) as { cursor: string });
  const text = `Some output of job ${id} in topic ${JSON.stringify(topic)} was dropped because of a size limit or a full disk. Pass onTruncated to output() to handle this.`;
  return emitWarning(text, 'RRMQ_OUTPUT_TRUNCATED');
}
