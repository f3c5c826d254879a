// The stored formats of a job's output. One row holds everything that a small append reads and changes.
import { ByteReader } from '../../bytes/byte-reader.ts';
import { ByteCounter, ByteWriter } from '../../bytes/byte-writer.ts';
import {
  BOOLEAN,
  FIELD,
  type Layout,
  REST,
  U32,
  U64,
  listOf,
  maybe,
  oneOf,
  struct,
  textWithin,
  u32Within,
  where,
} from '../../bytes/layout.ts';
import { OUTPUT_TOPICS_MAX, STEP_NAME_BYTES_MAX } from '../../limits.ts';
import { JOB_ID, type JobId } from '../../message/job-fields.ts';
import {
  type HandlerOutput,
  OUTPUT_KINDS,
  type OutputEvent,
  type OutputSection,
} from '../../views/output-view.ts';

export interface OutputHead {
  /** Number of full pages, each of which is a row. */
  pages: number;
  bytes: number;
  isTruncated: boolean;
  /** `dropping` means that the latest value was dropped, and `full` that all further values will be. */
  intake: 'open' | 'dropping' | 'full';
  /** Number of sections so far. */
  sections: number;
  /** The latest delivery that has appended output, recorded steps or acked. */
  writer: JobId & { readonly delivery: number };
  /** Number of such deliveries so far. */
  run: number;
  /** Number of items that `writer` has appended. */
  received: number;
  handlers: readonly HandlerOutput[];
  /** The section of the step that emitted last, so that its next value needs no lookup. */
  current: OutputSection | undefined;
  /** The encoded events of the last page. */
  tail: Buffer;
}

/** The output of the latest run of a step function. */
export interface StepOutput {
  /** The section, or 0 if it has been superseded. */
  readonly section: number;
  readonly attempt: number;
  /** The `OutputHead.run` in which the function is running, or 0 if it has ended. */
  readonly run: number;
}

export const STEP_OUTPUT = struct<StepOutput>({ section: U32, attempt: U32, run: U64 });

const SECTION = { step: textWithin(0, STEP_NAME_BYTES_MAX), section: U32, attempt: U32 };

export const OUTPUT_HEAD: Layout<OutputHead> = struct<OutputHead>({
  pages: U32,
  bytes: U32,
  isTruncated: BOOLEAN,
  intake: oneOf(['open', 'dropping', 'full']),
  sections: U32,
  writer: struct({ ...JOB_ID, delivery: U32 }),
  run: U64,
  received: U64,
  handlers: listOf(
    u32Within(0, OUTPUT_TOPICS_MAX),
    struct<HandlerOutput>({ topicNumber: U64, section: U32, attempt: U32 }),
  ),
  current: maybe(struct<OutputSection>(SECTION)),
  tail: REST,
});

const EVENT = struct<OutputEvent>({
  kind: oneOf(OUTPUT_KINDS),
  at: U64,
  topicNumber: U64,
  ...SECTION,
  value: REST,
});

/** Returns a copy of a page with another event, encoded as `| u32 length | EVENT |`. */
export function withEvent(page: Buffer, event: OutputEvent): Buffer {
  const counter = new ByteCounter();
  EVENT.write(counter, event);
  const writer = new ByteWriter(page.length + 4 + counter.size);
  EVENT.write(writer.bytes(page).u32(counter.size), event);
  return writer.finish();
}

/** Decodes the events of a page from an index on. Returns `undefined` if the page is malformed. */
export function readEvents(page: Buffer, first: number): OutputEvent[] | undefined {
  const from = new ByteReader(page);
  for (let index = 0; index < first && from.left > 0 && !from.failed; index += 1)
    from.skip(from.u32());
  const events: OutputEvent[] = [];
  while (from.left > 0 && !from.failed) {
    const fields = new ByteReader(FIELD.read(from));
    events.push(EVENT.read(fields));
    if (fields.failed) return undefined;
  }
  return from.failed ? undefined : events;
}

const isPage = (page: Buffer): boolean => readEvents(page, 0) !== undefined;

/** These layouts also check the events, for store verification and restores. */
export const CHECKED_HEAD = where(OUTPUT_HEAD, ({ tail }) => isPage(tail));
export const CHECKED_PAGE = where(REST, isPage);
