// A real redrive leaves its effects in the queue, but a dry run must remember them. Its cursor carries what its
// later steps need to know about topics with limits: how their room has changed, and which jobs have found none.
import { CURSOR_ENTRIES_MAX } from '@rrmq/contract/internal';
import { type Admitted, NOTHING_ADMITTED } from './admission.ts';

/** Where an operation reaches a job. Positions compare field by field, in the order of the operation. */
export type Position = readonly [topicNumber: number, holder: number, sequence: number];

export const comparePositions = (a: Position, b: Position): number =>
  a[0] - b[0] || a[1] - b[1] || a[2] - b[2];

export interface RoomLedger {
  /**
   * How much each topic has grown as a side effect, by its number. Children follow their parents into
   * a topic, and a dead-letter topic shrinks when its jobs return to their source.
   */
  readonly growth: ReadonlyMap<number, Admitted>;
  /** The ascending positions at which refusals begin and end in turn. Only jobs with relatives are tracked. */
  readonly turns: readonly Position[];
}

export const EMPTY_LEDGER: RoomLedger = { growth: new Map(), turns: [] };

export const lackedRoom = ({ turns }: RoomLedger, position: Position): boolean =>
  turns.findLastIndex((turn) => comparePositions(turn, position) <= 0) % 2 === 0;

/** Records whether the next job has found room. */
export function addVerdict(ledger: RoomLedger, position: Position, hasRoom: boolean): RoomLedger {
  const { turns } = ledger;
  const hadRoom = turns.length % 2 === 0;
  if (hasRoom === hadRoom || turns.length === CURSOR_ENTRIES_MAX) return ledger;
  return { ...ledger, turns: [...turns, position] };
}

export function addGrowth(ledger: RoomLedger, topicNumber: number, change: Admitted): RoomLedger {
  const { growth } = ledger;
  if (!growth.has(topicNumber) && growth.size === CURSOR_ENTRIES_MAX) return ledger;
  const { count, bytes } = growth.get(topicNumber) ?? NOTHING_ADMITTED;
  const sum = { count: count + change.count, bytes: bytes + change.bytes };
  return { ...ledger, growth: new Map(growth).set(topicNumber, sum) };
}

export const formatLedger = ({ growth, turns }: RoomLedger): string =>
  [
    ...Array.from(growth, ([topic, { count, bytes }]) => `g${topic}_${count}_${bytes}`),
    ...turns.map((turn) => `t${turn.join('_')}`),
  ].join('');

export function parseLedger(text: string): RoomLedger {
  const growth = new Map<number, Admitted>();
  const turns: Position[] = [];
  for (const [, kind, fields = ''] of text.matchAll(/([gt])([^gt]+)/g)) {
    const [topicNumber = 0, second = 0, third = 0] = fields.split('_').map(Number);
    if (kind === 'g') growth.set(topicNumber, { count: second, bytes: third });
    else turns.push([topicNumber, second, third]);
  }
  return { growth, turns };
}
