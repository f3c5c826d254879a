import { has, newerFeature } from '@rrmq/contract/features';
import { assert } from '@rrmq/raft/internal';
import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSlice } from '../bytes/byte-writer.ts';
import { textWithin } from '../bytes/layout.ts';
import { type Leased, endLeases, leaseBatch, leaseMessages } from '../lifecycle/lease.ts';
import { type Sliced, finishSlices } from '../lifecycle/slices.ts';
import { KEY_BYTES_MAX, LEASE_MS_MAX, LEASE_MS_MIN, MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import { SECRET_BYTES, TokenSigner } from '../message/lease-token.ts';
import type { Message } from '../message/message.ts';
import {
  type Delivery,
  type DeliveryRun,
  type LeaseHandle,
  type QueueResult,
  type Received,
  type Settled,
  refused,
} from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { MessageRun } from '../store/message-run.ts';
import type { BatchChoice, LanePosition } from '../views/queue-view.ts';
import { type CommandDefinition, encodeAs, onTopic } from './definition.ts';
import { settleAll } from './settle.ts';
import {
  type DecodedSettlement,
  type Settlement,
  deliveriesIn,
  readSettlements,
  settlementsFeature,
  writeSettlements,
} from './settlement.ts';

/** Settles earlier deliveries (for example, by acking them), and then leases up to `max` messages. */
export interface Receive {
  readonly kind: 'receive';
  readonly topic: string;
  /** Maximum number of messages to lease, from 0 to `MESSAGES_PER_COMMAND_MAX`. */
  readonly max: number;
  /** Lease duration from `LEASE_MS_MIN` to `LEASE_MS_MAX`, or 0 to let the leases expire in this command. Defaults to the topic's setting. */
  readonly leaseMs?: number;
  /** Leases the following messages of a key before those of other keys, regardless of the key's concurrency. */
  readonly sameKey?: true;
  /** With `sameKey`, lets a message be delivered again while only later messages of its key are leased. */
  readonly retryInBatch?: true;
  /**
   * Leases only messages of one key, regardless of the key's concurrency, or only messages without a key. `sameKey` and
   * `retryInBatch` then have no effect.
   */
  readonly byKey?: BatchChoice;
  /** Marks the messages as prefetched. If their leases expire, the messages are requeued without a failure. */
  readonly prefetch?: true;
  /** Recorded in the leases, so that a later leader can release them if the response does not arrive. */
  readonly lane?: LanePosition;
  /** Settlements for at most `MESSAGES_PER_COMMAND_MAX` earlier deliveries. */
  readonly settle: readonly Settlement[];
  /** A 16-byte secret for signing lease tokens. It is ignored if an earlier command has already set the secret. */
  readonly secret?: Uint8Array;
}

export interface DecodedReceive extends Omit<Receive, 'settle' | 'secret'> {
  readonly settle: readonly DecodedSettlement[];
  /** The secret for signing lease tokens, `SECRET_BYTES` long. */
  readonly secret?: Buffer;
}

export const RECEIVE: CommandDefinition<Receive, DecodedReceive> = {
  kind: 'receive',
  number: 10,
  effect: 'shrinks',
  feature({ prefetch, settle, sameKey, retryInBatch, leaseMs, lane, byKey }) {
    if (byKey !== undefined) return newerFeature(settlementsFeature(settle), 'batchesByKey');
    if (lane !== undefined) return newerFeature(settlementsFeature(settle), 'laneLeases');
    let feature = settlementsFeature(settle);
    if (prefetch) feature = newerFeature(feature, 'prefetchFlag');
    if (sameKey) feature = newerFeature(feature, 'sameKeyReceives');
    if (retryInBatch) feature = newerFeature(feature, 'batchRetries');
    return leaseMs === 0 ? newerFeature(feature, 'zeroLeases') : feature;
  },
  encode: encodeReceive,
  read: readReceive,
  apply: onTopic(receive),
};

function* receive(state: QueueState, topic: Topic, command: DecodedReceive): Sliced<QueueResult> {
  const { settle, secret } = command;
  if (topic.paused.receiving && settle.length === 0) return refused('paused');
  if (state.secret === undefined && secret !== undefined) state.secret = Buffer.from(secret);
  const settled = yield* settleAll(state, topic, settle);
  // The command that applies the last settlement leases the messages.
  if (settled.length < deliveriesIn(settle)) return received(state, topic, settled, []);
  const cannotLease = topic.paused.receiving || state.secret === undefined;
  const lease = command.byKey === undefined ? leaseMessages : leaseBatch;
  const leased = cannotLease ? [] : lease(state, topic, command.max, command);
  // The leased bodies are read later, and may leave the log during a pause.
  if (command.leaseMs === 0) finishSlices(endLeases(state, state.budget));
  return received(state, topic, settled, leased);
}

/** Builds the result. Bodies are read and tokens are signed lazily, because only one node responds to the client. */
function received(
  { secret, version }: QueueState,
  { number: topicNumber, settings }: Topic,
  settled: readonly Settled[],
  leased: readonly Leased[],
): Received {
  const builder = new Deliveries(leased, topicNumber, secret);
  let deliveries: readonly Delivery[] | undefined;
  const result = {
    ok: true,
    kind: 'received',
    topicNumber,
    settled,
    leased: {
      count: leased.reduce((sum, { count }) => sum + count, 0),
      list: (batchesAnyType = false) => builder.runs(batchesAnyType),
      handles: () => builder.handles(),
    },
    get deliveries() {
      return (deliveries ??= builder.oneByOne());
    },
  } as const;
  const retains = has(version, 'repeatedResponses') && settings.retention !== undefined;
  return retains ? Object.assign(result, { retains }) : result;
}

const JSON_TYPE = 'application/json';

/** Builds the deliveries that a consumer receives for its leased messages. */
class Deliveries {
  readonly #leased: readonly Leased[];
  readonly #topicNumber: number;
  readonly #secret: Buffer | undefined;
  #cachedSigner: TokenSigner | undefined;

  constructor(leased: readonly Leased[], topicNumber: number, secret: Buffer | undefined) {
    this.#leased = leased;
    this.#topicNumber = topicNumber;
    this.#secret = secret;
  }

  get #signer(): TokenSigner {
    assert(this.#secret !== undefined, 'a message must not be leased before the secret is set');
    return (this.#cachedSigner ??= new TokenSigner(this.#secret));
  }

  oneByOne(): Delivery[] {
    return this.#leased.flatMap((leased) => this.#singleDeliveries(leased.messages.run(), leased));
  }

  handles(): LeaseHandle[] {
    return this.#leased.flatMap(({ messages, count, history: { deliveries } }) =>
      Array.from({ length: count }, (_, index) => {
        const sequence = messages.run().sequence + index;
        return { message: { sequence }, deliveries, token: this.#tokenOf(sequence, deliveries) };
      }),
    );
  }

  runs(batchesAnyType: boolean): (Delivery | DeliveryRun)[] {
    const deliveries: (Delivery | DeliveryRun)[] = [];
    let batch: MessageRun[] = [];
    for (const [i, leased] of this.#leased.entries()) {
      const run = leased.messages.run();
      if (leased.needsOwnToken) {
        deliveries.push(this.#delivery(run.readLazily(), leased));
        continue;
      }
      batch.push(run);
      const next = this.#leased[i + 1];
      if (next?.needsOwnToken === false && continues(run, next.messages.run())) continue;
      deliveries.push(...this.#batchDeliveries(batch, leased, batchesAnyType));
      batch = [];
    }
    return deliveries;
  }

  /** Builds the deliveries for consecutive messages that differ only in their bodies. */
  #batchDeliveries(
    runs: readonly MessageRun[],
    leased: Leased,
    batchesAnyType: boolean,
  ): readonly (Delivery | DeliveryRun)[] {
    const count = runs.reduce((sum, run) => sum + run.count, 0);
    const first = count === 1 ? undefined : runs[0]?.read();
    if (first === undefined || (first.contentType !== JSON_TYPE && !batchesAnyType)) {
      return runs.flatMap((run) => this.#singleDeliveries(run, leased));
    }
    const bodies: ByteSlice[] = [];
    for (const run of runs) run.addBodiesTo(bodies);
    const { sequence, contentType, priority, publishedAt } = first;
    const token = this.#signer.signRun({ topicNumber: this.#topicNumber, sequence, count });
    const { deadline: leaseExpiresAt } = leased;
    return [{ sequence, contentType, priority, publishedAt, bodies, token, leaseExpiresAt }];
  }

  #singleDeliveries(run: MessageRun, leased: Leased): Delivery[] {
    return run.split().map((one) => this.#delivery(one.read(), leased));
  }

  #delivery(message: Message, { history, deadline: leaseExpiresAt, readySince }: Leased): Delivery {
    const { deliveries, failures, crashes } = history;
    const token = this.#tokenOf(message.sequence, deliveries);
    const delivery = { message, token, deliveries, failures, leaseExpiresAt };
    if (crashes !== undefined) Object.assign(delivery, { crashes });
    return readySince <= message.publishedAt
      ? delivery
      : Object.assign(delivery, { readyAt: readySince });
  }

  #tokenOf(sequence: number, delivery: number): Buffer {
    return this.#signer.sign({ topicNumber: this.#topicNumber, sequence, delivery });
  }
}

/** Returns whether two batches can be delivered as one. */
const continues = (last: MessageRun, next: MessageRun): boolean =>
  next.sequence === last.last + 1 && next.isLike(last);

/** These numbers are stored on disk, so never reuse one. */
const ReceiveFlag = {
  leaseMs: 1,
  secret: 2,
  prefetch: 4,
  sameKey: 8,
  retryInBatch: 16,
  lane: 32,
  byKey: 64,
} as const;

/** The kinds of `BatchChoice`. Their positions are stored on disk. */
const BATCH_CHOICES = ['next', 'keyless', 'key'] as const;

const KEY = textWithin(1, KEY_BYTES_MAX);

/**
 * Encodes `| field topic | u32 max | settlements (see settle.ts) | [flag 1: u32 lease ms] | [flag 2: secret] |`,
 * followed by `| [flag 32: u64 lane | u64 request] | [flag 64: u8 choice | [field key]] |`. The other
 * flags have no fields.
 */
function encodeReceive(command: Receive): Buffer {
  const { topic, max, leaseMs, prefetch, sameKey, retryInBatch, lane, settle, secret } = command;
  const { byKey } = command;
  assert(
    secret === undefined || secret.length === SECRET_BYTES,
    'a secret must be SECRET_BYTES long',
  );
  const flags =
    (leaseMs === undefined ? 0 : ReceiveFlag.leaseMs) |
    (secret === undefined ? 0 : ReceiveFlag.secret) |
    (prefetch === undefined ? 0 : ReceiveFlag.prefetch) |
    (sameKey === undefined ? 0 : ReceiveFlag.sameKey) |
    (retryInBatch === undefined ? 0 : ReceiveFlag.retryInBatch) |
    (lane === undefined ? 0 : ReceiveFlag.lane) |
    (byKey === undefined ? 0 : ReceiveFlag.byKey);
  return encodeAs(RECEIVE.number, flags, (to) => {
    writeSettlements(to.field(topic).u32(max), settle);
    if (leaseMs !== undefined) to.u32(leaseMs);
    if (secret !== undefined) to.bytes(secret);
    if (lane !== undefined) to.u64(lane.id).u64(lane.request);
    if (byKey !== undefined) to.u8(BATCH_CHOICES.indexOf(byKey.kind));
    if (byKey?.kind === 'key') KEY.write(to, byKey.key);
  });
}

type Draft = { -readonly [Field in keyof DecodedReceive]: DecodedReceive[Field] };

function readReceive(reader: ByteReader, flags: number): DecodedReceive {
  const topic = TOPIC_NAME.read(reader);
  if (flags >= 2 * ReceiveFlag.byKey) reader.fail();
  const max = reader.u32Within(0, MESSAGES_PER_COMMAND_MAX);
  const settle = readSettlements(reader);
  const command: Draft = { kind: 'receive', topic, max, settle };
  if ((flags & ReceiveFlag.leaseMs) !== 0) {
    command.leaseMs = reader.u32Within(0, LEASE_MS_MAX);
    if (command.leaseMs > 0 && command.leaseMs < LEASE_MS_MIN) reader.fail();
  }
  if ((flags & ReceiveFlag.secret) !== 0) command.secret = reader.view(SECRET_BYTES);
  if ((flags & ReceiveFlag.prefetch) !== 0) command.prefetch = true;
  if ((flags & ReceiveFlag.sameKey) !== 0) command.sameKey = true;
  if ((flags & ReceiveFlag.retryInBatch) !== 0) command.retryInBatch = true;
  if ((flags & ReceiveFlag.lane) !== 0) command.lane = { id: reader.u64(), request: reader.u64() };
  if ((flags & ReceiveFlag.byKey) !== 0) {
    const kind = BATCH_CHOICES[reader.u8()];
    if (kind === undefined) reader.fail();
    else command.byKey = kind === 'key' ? { kind, key: KEY.read(reader) } : { kind };
  }
  return command;
}
