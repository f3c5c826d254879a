import { ByteReader } from '../../bytes/byte-reader.ts';
import { encode } from '../../bytes/byte-writer.ts';
import { U64, flagged, optional } from '../../bytes/layout.ts';
import { type DeliveryHistory, readHistory, writeHistory } from '../../message/delivery-history.ts';
import { readStored } from '../../message/message-encoding.ts';
import type { Message, MessageMeta } from '../../message/message.ts';
import { RowKind, lastU64Of, slotPrefix, u64Text } from '../../store/keys.ts';
import type { Row } from '../../store/store-map.ts';
import type { Death } from '../../views/queue-view.ts';
import {
  type Counting,
  DETAIL_BYTES_MIN,
  areDetailsCounted,
  sizeOfDetails,
} from '../jobs/job-data.ts';
import { OrderedRows, type Rows } from '../persistence/rows.ts';
import { DeadOrder } from './dead-order.ts';

export interface DeadLetter {
  readonly message: Message;
  readonly history: DeliveryHistory;
  readonly death: Death;
  /** The delay that the message had yet to serve. A redrive applies it to the new message. */
  readonly timing?: PendingTiming | undefined;
}

/** A delay that has not started, or a wall-clock time. Exactly one field is set. */
export interface PendingTiming {
  readonly delayMs?: number;
  readonly deliverAt?: number;
}

const TIMING = flagged<PendingTiming>({ delayMs: optional(1, U64), deliverAt: optional(2, U64) });
/** Added to the stored reason if a timing follows. */
const HAS_TIMING = 128;

/** A dead letter whose message is already encoded. */
export interface EncodedDeadLetter extends Omit<DeadLetter, 'message'> {
  readonly sequence: number;
  /** The head of the stored message. See `message-encoding.ts`. */
  readonly head: Buffer;
  readonly body: Buffer;
}

/** The index of each reason is stored on disk, so never reorder this list. */
const REASONS = ['failures', 'rejected', 'expired', 'overflow'] as const;

/** A topic's dead-letter queue, ordered by sequence. Each row contains a full copy of the message, including its body. */
export class DeadLetters {
  readonly #letters: OrderedRows;
  readonly #rows: Rows;
  readonly #slot: number;
  #order: DeadOrder | undefined;
  readonly #cluster: { readonly counting?: Counting | undefined };
  #bytes: number;
  #detailBytes: number;
  /**
   * A range of sequences, exclusive at both ends, that is known to contain no dead letters. Remembering this range
   * keeps a scan from repeatedly skipping over the same deleted rows.
   */
  #gap = { after: 0, before: 0 };

  constructor(
    rows: Rows,
    slot: number,
    { count, bytes, detailBytes = 0 }: DeadCounts & { readonly detailBytes?: number | undefined },
    cluster: { readonly counting?: Counting | undefined } = {},
  ) {
    this.#cluster = cluster;
    this.#detailBytes = detailBytes;
    this.#letters = new OrderedRows(rows, slotPrefix(RowKind.dead, slot), count);
    this.#bytes = bytes;
    this.#rows = rows;
    this.#slot = slot;
  }

  /** The order of deaths. It is kept only for the dead letters that the topic's `deadOrdering` covers. */
  get order(): DeadOrder {
    return (this.#order ??= new DeadOrder(this.#rows, this.#slot));
  }

  get count(): number {
    return this.#letters.count;
  }

  /** Total size of the dead letters' bodies, in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Total size of the attributes and failure reasons that count. See `sizeOfDetails`. */
  get detailBytes(): number {
    return this.#detailBytes;
  }

  get first(): DeadLetter | undefined {
    const row = this.#letters.first;
    return row && letterOf(row);
  }

  add(letter: EncodedDeadLetter): void {
    const { sequence } = letter;
    const value = encodeDeadLetter(letter);
    this.#letters.add(u64Text(sequence), value);
    this.#countDetails(value, letter.body.length, 1);
    const { after, before } = this.#gap;
    if (after < sequence && sequence < before) this.#gap = { after, before: sequence };
    this.#bytes += letter.body.length;
  }

  find(sequence: number): DeadLetter | undefined {
    const value = this.#letters.get(u64Text(sequence));
    return value && readDeadLetter(new ByteReader(value), sequence);
  }

  /** Returns the first dead letter with a higher sequence. */
  after(sequence: number): DeadLetter | undefined {
    const { after, before } = this.#gap;
    const isWithin = after <= sequence && sequence < before;
    const row = this.#letters.after(u64Text(isWithin ? before - 1 : sequence));
    if (row === undefined) return undefined;
    const letter = letterOf(row);
    this.#gap = { after: isWithin ? after : sequence, before: letter.message.sequence };
    return letter;
  }

  /** Returns the sequence of the first dead letter after `sequence`, without decoding it. */
  sequenceAfter(sequence: number): number | undefined {
    const row = this.#letters.after(u64Text(sequence));
    return row && lastU64Of(row.key);
  }

  remove({ sequence, bytes }: MessageMeta): void {
    const value = this.#detailBytes > 0 ? this.#letters.get(u64Text(sequence)) : undefined;
    if (value !== undefined) this.#countDetails(value, bytes, -1);
    this.#letters.delete(u64Text(sequence));
    const { after, before } = this.#gap;
    if (sequence === before) this.#gap = { after, before: sequence + 1 };
    this.#bytes -= bytes;
  }

  #countDetails(value: Buffer, bodyBytes: number, sign: 1 | -1): void {
    if (value.length - bodyBytes < DETAIL_BYTES_MIN) return;
    const letter = readDeadLetter(new ByteReader(value), 0);
    if (areDetailsCounted(this.#cluster.counting, letter.death.at))
      this.#detailBytes = Math.max(this.#detailBytes + sign * sizeOfDetails(letter), 0);
  }
}

export interface DeadCounts {
  readonly count: number;
  readonly bytes: number;
}

function letterOf({ key, value }: Row): DeadLetter {
  return readDeadLetter(new ByteReader(value), lastU64Of(key));
}

/** Encodes `| u64 at | u8 reason | [timing] | history | message head | body |`. */
const encodeDeadLetter = ({ head, body, history, death, timing }: EncodedDeadLetter): Buffer =>
  encode((to) => {
    to.u64(death.at).u8(REASONS.indexOf(death.reason) + (timing ? HAS_TIMING : 0));
    if (timing) TIMING.write(to, timing);
    writeHistory(to, history);
    to.bytes(head).bytes(body);
  });

/** Decodes a dead letter, whose body is a view of the input. Marks the reader as failed on malformed input. */
export function readDeadLetter(reader: ByteReader, sequence: number): DeadLetter {
  const [at, stored] = [reader.u64(), reader.u8()];
  const reason = REASONS[stored % HAS_TIMING];
  if (reason === undefined) reader.fail();
  const timing = stored >= HAS_TIMING && { timing: TIMING.read(reader) };
  return {
    death: { at, reason: reason ?? 'failures' },
    ...timing,
    history: readHistory(reader),
    message: readStored(reader, sequence),
  };
}
