// The stored fields of a `calls` step and of its children. See `docs/internals/queue-rules.md#calls-with-many-children`.
import {
  BOOLEAN,
  FIELD,
  TEXT,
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
import { AWAITED_TOPICS_MAX, CHILDREN_MAX, CHILD_DIGEST_BYTES } from '../../limits.ts';
import { TOPIC_NAME } from '../../settings/topic-settings.ts';
import type { CallDigests, ChildCounts } from '../../views/job-view.ts';

/** The state of a `calls` step. It has a fixed size, so a child's outcome costs the same at any width. */
export interface CallRow {
  readonly topic: string;
  readonly total: number;
  readonly settle: boolean;
  /** Number of children that have a row. It falls while the step is being forgotten or deleted. */
  readonly published: number;
  readonly completed: number;
  readonly dead: number;
  readonly removed: number;
  readonly resultBytes: number;
  /** The ends of the list of dead children, which is in the order of their deaths. */
  readonly firstDead: number | undefined;
  readonly lastDead: number | undefined;
  readonly firstRemoved: number | undefined;
  /** When a child was last redriven, or 0. */
  readonly redrivenAt: number;
  /** Number of children that have `awaitsKey`, and an index that none of them is below. */
  readonly awaitingKey: number;
  readonly awaitingFrom: number;
  /** Whether an `admit` task is queued. */
  readonly isAdmitting: boolean;
  /** With `settle`, how often all children have finished. A redrive of an escaped failure starts another round. */
  readonly rounds: number;
  /**
   * With `settle`, what the handler has thrown right after the step: nothing, the failure of a child, or an unrelated
   * error. If it has thrown, dead children fail the step after all, so that a redrive repeats them.
   */
  readonly thrown: 'nothing' | 'child' | 'unrelated';
}

/** The neighbors of a child in the list of dead children. */
export interface DeadLinks {
  readonly previous: number | undefined;
  readonly next: number | undefined;
}

/** The failure that a handler may have received for a dead child that has changed since. */
export interface SettledFailure {
  /** The failure applies only while the step has this number of `rounds`. */
  readonly round: number;
  readonly reason: string;
}

/** The fields that only the row of a child has. */
export interface ChildParts {
  /** Set while the child is waiting, because its key tracks too many of its siblings. */
  readonly awaitsKey?: true | undefined;
  readonly deadLinks?: DeadLinks | undefined;
  readonly settledAs?: SettledFailure | undefined;
}

/** A topic that has refused a child, and the size of the body for which it needs room. */
export interface NeededRoom {
  readonly topic: string;
  readonly bytes: number;
}

/** What a suspended job with refused children waits for. Room in one of the topics is enough. */
export interface AwaitedRoom {
  readonly needs: readonly NeededRoom[];
  readonly since: number;
  /** When the next `room` task is due. */
  readonly checkAt: number;
}

export const countLiveChildren = ({ published, completed, dead, removed }: CallRow): number =>
  published - completed - dead - removed;

/** Returns the number of children that are live or dead. */
export const countOpenChildren = ({ published, completed, removed }: CallRow): number =>
  published - completed - removed;

const COUNT = u32Within(0, CHILDREN_MAX);
const INDEX = maybe(u32Within(0, CHILDREN_MAX - 1));

export const CALL_ROW = where(
  struct<CallRow>({
    topic: TOPIC_NAME,
    total: COUNT,
    settle: BOOLEAN,
    published: COUNT,
    completed: COUNT,
    dead: COUNT,
    removed: COUNT,
    resultBytes: U64,
    firstDead: INDEX,
    lastDead: INDEX,
    firstRemoved: INDEX,
    redrivenAt: U64,
    awaitingKey: COUNT,
    awaitingFrom: COUNT,
    isAdmitting: BOOLEAN,
    rounds: U32,
    thrown: oneOf(['nothing', 'child', 'unrelated']),
  }),
  ({ published, total }) => published <= total,
);

export const NEEDED_ROOM = listOf(
  u32Within(1, AWAITED_TOPICS_MAX),
  struct<NeededRoom>({ topic: TOPIC_NAME, bytes: U32 }),
);
export const AWAITED_ROOM = struct<AwaitedRoom>({ needs: NEEDED_ROOM, since: U64, checkAt: U64 });

const DIGEST = textWithin(1, 64);
export const CALL_DIGESTS = { ordered: DIGEST, unordered: DIGEST };
export const STORED_CALL_DIGESTS = struct<CallDigests>(CALL_DIGESTS);

/** The concatenated digests of the children of one step. */
export const CHILD_DIGESTS = where(
  FIELD,
  ({ length }) => length > 0 && length <= CHILDREN_MAX * CHILD_DIGEST_BYTES,
);

export const CHILD_PARTS = {
  awaitsKey: oneOf([true]),
  deadLinks: struct<DeadLinks>({ previous: INDEX, next: INDEX }),
  settledAs: struct<SettledFailure>({ round: U32, reason: TEXT }),
};

export const CHILD_COUNTS = struct<ChildCounts>({
  total: U64,
  completed: U64,
  failed: U64,
  open: U64,
});
