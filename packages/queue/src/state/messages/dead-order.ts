// Sorts the dead letters of a topic by the time of their death, which `deadRetention` needs.
import { U64, maybe, struct } from '../../bytes/layout.ts';
import { RowKind, lastU64Of, readU64Text, slotPrefix, u64Text } from '../../store/keys.ts';
import { OrderedRows, type Rows } from '../persistence/rows.ts';

/** Says which dead letters of a topic have a `deadOrder` row. Immutable. */
export interface DeadOrdering {
  /** While the dead letters from before the setting are being sorted, only those up to `through` have a row. */
  readonly scan: { readonly through: number; readonly startedAt: number } | undefined;
}

export const DEAD_ORDERING = struct<DeadOrdering>({
  scan: maybe(struct({ through: U64, startedAt: U64 })),
});

/** Returns whether the dead letter with this sequence must have a row. */
export const isOrdered = (ordering: DeadOrdering | undefined, sequence: number): boolean =>
  ordering !== undefined && sequence <= (ordering.scan?.through ?? Infinity);

interface DeathTime {
  /** Log time of the death. */
  readonly at: number;
  readonly sequence: number;
}

const NOTHING = Buffer.alloc(0);
const suffixOf = ({ at, sequence }: DeathTime): string => u64Text(at) + u64Text(sequence);

/** The `deadOrder` rows of a topic. They have no value. */
export class DeadOrder {
  readonly #rows: OrderedRows;

  constructor(rows: Rows, slot: number) {
    this.#rows = new OrderedRows(rows, slotPrefix(RowKind.deadOrder, slot), Infinity);
  }

  get first(): DeathTime | undefined {
    const { first, prefix } = this.#rows;
    return first && { at: readU64Text(first.key, prefix.length), sequence: lastU64Of(first.key) };
  }

  add(death: DeathTime): void {
    this.#rows.add(suffixOf(death), NOTHING);
  }

  delete(death: DeathTime): void {
    this.#rows.delete(suffixOf(death));
  }
}
