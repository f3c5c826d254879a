import type { OutputEventBody, SupersededBody } from '@rrmq/contract/internal';
import { invalidCall } from '../common/error.ts';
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
  /**
   * Called, in order with the values, when a retry replaces earlier values. Discard those of the notice's `section`.
   * Without this callback, the loop skips replaced values, and throws `output-superseded` if you may already have one.
   */
  readonly onSuperseded?: ((notice: SupersededOutput) => unknown) | undefined;
  /**
   * Called, in order with the values, where values were dropped because of a limit. Default: emits the warning
   * `RRMQ_OUTPUT_TRUNCATED`.
   */
  readonly onTruncated?: ((notice: { readonly cursor: string }) => unknown) | undefined;
}

interface OutputRead {
  readonly streams: EventStreams;
  readonly params: WaitTarget;
  readonly options: OutputOptions;
  readonly signal: AbortSignal;
}

/** Yields the values of a job's output, and passes its notices to the callbacks. */
export async function* readOutput<Value>(
  read: OutputRead,
  parse: (json: string) => OutputEvent<Value>,
): AsyncGenerator<OutputEvent<Value>, void, undefined> {
  const { params, options } = read;
  const { after, onSuperseded, onTruncated } = options;
  const skipped = onSuperseded === undefined ? new Set<number>() : undefined;
  const yielded = new Set<number>();
  const describe = (): string => `of job ${params.id} in topic ${JSON.stringify(params.topic)}`;
  for await (const { type, data } of readAhead(read, skipped)) {
    const event = parse(data);
    if (type === 'output') {
      if (skipped?.has(event.section) === true) continue;
      yielded.add(event.section);
      yield event;
    } else if (type === 'truncated') {
      const text = `Some output ${describe()} was dropped because of a size limit or a full disk. Pass onTruncated to output() to handle this.`;
      await (onTruncated ? onTruncated(event) : emitWarning(text, 'RRMQ_OUTPUT_TRUNCATED'));
    } else if (onSuperseded !== undefined) await onSuperseded(event);
    // A section can have values before the cursor.
    else if (after || yielded.has(event.section)) {
      const text = `A retry has replaced earlier output ${describe()}. Discard the values that you have and read the output again from the start, or pass onSuperseded to output().`;
      throw invalidCall('output-superseded', text);
    }
  }
}

/**
 * Yields the events of a job's output. It downloads them as fast as they arrive, because the cluster keeps the output of
 * a deleted job only briefly. The limit on a job's output bounds the buffer. With `superseded`, it downloads all stored
 * events before it yields the first, and adds each superseded section to that set as soon as its notice arrives.
 */
async function* readAhead(
  { streams, params, options: { after, follow = true }, signal }: OutputRead,
  superseded: Set<number> | undefined,
): AsyncGenerator<StreamEvent, void, undefined> {
  const buffer = new Fifo<StreamEvent | 'end'>();
  let wake: (() => void) | undefined;
  const push = (entry: StreamEvent | 'end'): void => {
    buffer.push(entry);
    wake?.();
  };
  // A missing header or search parameter gives an application `null` or an empty string.
  let cursor = after || undefined;
  let isFinished = false;
  const download = async (follows: boolean): Promise<void> => {
    const request = () => {
      const query = { after: cursor, follow: follows ? undefined : 'false' };
      return { name: 'readOutput', params, query } as const;
    };
    for await (const event of streams.read(request, signal)) {
      const { type, id = cursor, data } = event;
      cursor = id;
      if (type === 'superseded') superseded?.add((JSON.parse(data) as SupersededOutput).section);
      if (type === 'job') pinId(params, JSON.parse(data) as { id: string });
      else if (type === 'done') isFinished = 'state' in (JSON.parse(data) as object);
      else push(event);
    }
  };
  const stored = superseded && download(false);
  const downloaded = Promise.resolve(stored)
    .then(() => (stored && (isFinished || !follow) ? undefined : download(follow)))
    .finally(() => push('end'));
  // The loop gets the error after the events that preceded it.
  downloaded.catch(() => undefined);
  await stored?.catch(() => undefined);
  for (let entry = buffer.shift(); entry !== 'end'; entry = buffer.shift()) {
    signal.throwIfAborted();
    if (entry === undefined) await new Promise<void>((resolve) => (wake = resolve));
    else yield entry;
  }
  await downloaded;
}
