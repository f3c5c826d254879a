/*
 * Holds the due tasks that continue in the background. They are stored by flow, so that a long task delays only the later
 * tasks of its own flow. See `docs/internals/queue-rules.md#turns-of-flows`.
 */
import { U64, fromBytes, struct, toBytes } from '../../bytes/layout.ts';
import { RowKind, readU64Text, slotPrefix, u64Text } from '../../store/keys.ts';
import { OrderedRows, type Rows } from '../persistence/rows.ts';
import { FLOW_TASK, type FlowTask, type FlowsRecord } from './flow-rows.ts';

/** A `scan` task visits all flows, so it waits under a number that no flow has. */
export const ALL_FLOWS = 0;

/** Returns the flow whose tasks a task keeps its order with. */
export const ownerOf = (task: FlowTask): number => (task.kind === 'scan' ? ALL_FLOWS : task.flow);

/** A `flowTurn` row is keyed by this value minus the turn's number, so that the newest of equal turns comes first. */
const TURN_NUMBER_END = 2 ** 52;

export interface TurnRow {
  readonly flow: number;
  /** The log time of the entry that caused the work. The tasks that a turn causes inherit it. */
  readonly since: number;
}

export const FLOW_TURN = struct<TurnRow>({ flow: U64, since: U64 });

/** The next turn of a flow. */
export interface Turn extends TurnRow {
  /** Number of turns that the flow has had in the background. */
  readonly taken: number;
  /** The turn's key without the prefix. */
  readonly suffix: string;
}

export interface PostponedTask {
  readonly task: FlowTask;
  /** The task's key without the prefix. */
  readonly suffix: string;
}

export class FlowBacklog {
  readonly #record: FlowsRecord;
  readonly #tasks: OrderedRows;
  readonly #turns: OrderedRows;

  /** The backlog counts its rows in `record`. */
  constructor(rows: Rows, record: FlowsRecord) {
    const count = record.slot === 0 ? 0 : Infinity;
    this.#record = record;
    this.#tasks = new OrderedRows(rows, slotPrefix(RowKind.flowBacklog, record.slot), count);
    this.#turns = new OrderedRows(rows, slotPrefix(RowKind.flowTurn, record.slot), count);
  }

  /** Every flow with a task has a turn. A turn can outlast the tasks of its flow, because timers can be deleted. */
  get isEmpty(): boolean {
    return this.#turns.first === undefined;
  }

  /** The turn of the flow that has had the fewest turns. */
  get firstTurn(): Turn | undefined {
    const row = this.#turns.first;
    return row && this.#toTurn(row);
  }

  /** Returns up to `countMax` turns, in their order. */
  listTurns(countMax: number): Turn[] {
    return this.#turns.listAfter('', countMax).map((row) => this.#toTurn(row));
  }

  addTurn({ flow, since }: TurnRow, taken: number): void {
    this.#record.queued += 1;
    this.#record.rows += 1;
    const suffix = u64Text(taken) + u64Text(TURN_NUMBER_END - this.#record.queued);
    this.#turns.add(suffix, toBytes(FLOW_TURN, { flow, since }));
  }

  deleteTurn({ suffix }: Turn): void {
    this.#turns.delete(suffix);
    this.#record.rows -= 1;
  }

  /** Returns the task of a flow that runs first. */
  findFirst(flow: number): PostponedTask | undefined {
    const first = this.findFrom(flow);
    return first && ownerOf(first.task) === flow ? first : undefined;
  }

  /** Returns the first task of the oldest flow whose number is at least `flow`. */
  findFrom(flow: number): PostponedTask | undefined {
    const { prefix, first } = this.#tasks;
    const start = u64Text(flow);
    const row =
      first === undefined || first.key > prefix + start ? first : this.#tasks.after(start);
    return row && { task: fromBytes(FLOW_TASK, row.value), suffix: row.key.slice(prefix.length) };
  }

  /** Adds a task. `order` is the key that it had in the queue of all tasks. */
  add(order: string, task: FlowTask): void {
    this.#tasks.add(u64Text(ownerOf(task)) + order, toBytes(FLOW_TASK, task));
    this.#record.rows += 1;
  }

  /** Replaces a task with its remaining work, or deletes the task if `rest` is `undefined`. */
  replace({ suffix }: Pick<PostponedTask, 'suffix'>, rest: FlowTask | undefined): void {
    this.#tasks.delete(suffix);
    if (rest === undefined) this.#record.rows -= 1;
    else this.#tasks.add(suffix, toBytes(FLOW_TASK, rest));
  }

  /** Deletes a task that is not running, and returns whether it was in the backlog. */
  cancel(flow: number, order: string): boolean {
    if (this.isEmpty) return false;
    const suffix = u64Text(flow) + order;
    if (this.#tasks.get(suffix) === undefined) return false;
    this.replace({ suffix }, undefined);
    return true;
  }

  #toTurn({ key, value }: { readonly key: string; readonly value: Buffer }): Turn {
    const suffix = key.slice(this.#turns.prefix.length);
    return { ...fromBytes(FLOW_TURN, value), taken: readU64Text(suffix, 0), suffix };
  }
}
