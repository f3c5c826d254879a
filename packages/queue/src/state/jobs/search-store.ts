import { type Layout, fromBytes, toBytes } from '../../bytes/layout.ts';
import { RowKind, rowKey, u64Text, u8Text } from '../../store/keys.ts';
import { ensure } from '../../store/store-map.ts';
import type { Rows } from '../persistence/rows.ts';
import { StepPart } from './flow-rows.ts';
import type { Flows } from './flows.ts';
import {
  SEARCH_FLOW,
  SEARCH_PASS,
  SEARCH_PATH,
  SUSPECT,
  type SearchPass,
  type Visit,
} from './search-rows.ts';

/** Reads and writes the rows of the search for deadlocks. They exist only while a `search` task is queued. */
export class SearchStore {
  readonly #rows: Rows;
  readonly #flows: Flows;
  readonly #prefix: string;

  constructor({ rows, flows }: { readonly rows: Rows; readonly flows: Flows }) {
    this.#rows = rows;
    this.#flows = flows;
    this.#prefix = rowKey(RowKind.flowStep, flows.record.slot, SEARCH_FLOW);
  }

  get pass(): SearchPass | undefined {
    return this.#rows.read(this.#key(0, StepPart.searchPass), SEARCH_PASS);
  }

  setPass(pass: SearchPass | undefined): void {
    this.#set(this.#key(0, StepPart.searchPass), SEARCH_PASS, pass);
  }

  /** Returns a copy of the path, which the caller may change. */
  readPath(): Visit[] {
    const bytes = this.#rows.get(this.#key(0, StepPart.searchPath));
    return bytes === undefined ? [] : [...fromBytes(SEARCH_PATH, bytes)];
  }

  setPath(path: readonly Visit[]): void {
    this.#set(this.#key(0, StepPart.searchPath), SEARCH_PATH, path.length > 0 ? path : undefined);
  }

  addSuspect(position: number, flow: number): void {
    this.#set(this.#key(position, StepPart.suspect), SUSPECT, flow);
  }

  /** Deletes a suspect, and returns its flow. */
  takeSuspect(position: number): number {
    const key = this.#key(position, StepPart.suspect);
    const flow = this.#rows.read(key, SUSPECT);
    ensure(flow !== undefined, 'a suspect of the search for deadlocks is missing from the store');
    this.#set(key, SUSPECT, undefined);
    return flow;
  }

  #set<Value>(key: string, layout: Layout<Value>, value: Value | undefined): void {
    const exists = this.#rows.get(key) !== undefined;
    if (value !== undefined) this.#rows.put(key, toBytes(layout, value), !exists);
    else if (exists) this.#rows.delete(key);
    this.#flows.record.rows += Number(value !== undefined) - Number(exists);
  }

  #key(position: number, part: number): string {
    return this.#prefix + u64Text(position) + u8Text(part);
  }
}
