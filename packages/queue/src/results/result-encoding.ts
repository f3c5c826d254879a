import { assert } from '@rrmq/raft/internal';
import { ByteReader } from '../bytes/byte-reader.ts';
import { type ByteSink, encode } from '../bytes/byte-writer.ts';
import {
  FIELD,
  type Fields,
  type Layout,
  U32,
  U64,
  listOf,
  maybe,
  oneOf,
  struct,
  u32Within,
} from '../bytes/layout.ts';
import { MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import { TOKEN_BYTES } from '../message/lease-token.ts';
import { readResultMessage, writeResultMessage } from '../message/message-encoding.ts';
import {
  type Delivery,
  type FlowResult,
  OUTPUT_STATUSES,
  type QueueResult,
  type Refused,
  type Repeated,
  type Settled,
  heldByDeadLetter,
} from './result.ts';

export type Success = Exclude<QueueResult, Refused>;

const VERSION = 1;

const COUNT = u32Within(0, MESSAGES_PER_COMMAND_MAX);
const SETTLED_LIST = listOf(COUNT, { write: writeSettled, read: readSettled });
const DELIVERIES = listOf(COUNT, { write: writeDelivery, read: readDelivery });
const MESSAGE = { write: writeResultMessage, read: readResultMessage };

const U64_BOOLEAN: Layout<boolean> = {
  write: (to, value) => to.u64(Number(value)),
  read: (from) => from.u64Within(0, 1) === 1,
};

/** A list of `| u32 position | u32 1 if replaced, 2 if dead | u64 sequence |` that extends to the end of the result. */
const REPEATED: Layout<readonly Repeated[]> = {
  write(to, all) {
    for (const { position, sequence, replaced, isDead } of all) {
      const flags = (replaced ? 1 : 0) | (isDead ? 2 : 0);
      to.u32(position).u32(flags).u64(sequence);
    }
  },
  read(from) {
    const all: Repeated[] = [];
    while (from.left > 0 && !from.failed) {
      const [position, flags, sequence] = [from.u32(), from.u32Within(0, 3), from.u64()];
      all.push({
        position,
        sequence,
        ...((flags & 1) !== 0 && { replaced: true }),
        ...((flags & 2) !== 0 && { isDead: true }),
      });
    }
    return all;
  },
};

const SKIPPED = listOf(
  u32Within(1, MESSAGES_PER_COMMAND_MAX),
  struct({ position: U32, deadLetter: struct({ topicNumber: U64, sequence: U64 }) }),
);

const JOB_ID = struct({ topicNumber: U64, sequence: U64 });
const JOB_IDS = listOf(COUNT, JOB_ID);

/** The index of each outcome is stored on disk, so only append to this list. */
const FLOW_OUTCOMES = [
  'flow-published',
  'flow-repeated',
  'duplicate-of-dead-letter',
  'unknown-topic',
  'paused',
  'topic-full',
  'message-too-large',
] as const;
const FLOW_OUTCOME = oneOf(FLOW_OUTCOMES);

const COPIED_FIELD: Layout<Buffer> = { ...FIELD, read: (from) => Buffer.from(from.field()) };

/** The results that can be stored under an idempotency key. Their numbers are stored on disk, so never reuse a number. */
const STORABLE_RESULTS = [
  storable('topic-created', 1, { topicNumber: U64 }),
  storable('topic-updated', 2, { topicNumber: U64, version: U64 }),
  storable('topic-deleted', 3, { topicNumber: U64, messages: U64 }),
  storable('topic-paused', 4, { topicNumber: U64 }),
  storable('published', 5, {
    topicNumber: U64,
    firstSequence: U64,
    count: U64,
    duplicate: U64_BOOLEAN,
    repeated: REPEATED,
  }),
  storable('popped', 6, { topicNumber: U64, message: MESSAGE }),
  storable('received', 7, { topicNumber: U64, settled: SETTLED_LIST, deliveries: DELIVERIES }),
  storable('settled', 8, { topicNumber: U64, settled: SETTLED_LIST }),
  storable('redriven', 9, { topicNumber: U64, moved: U64, remaining: U64 }),
  storable('purged', 10, { topicNumber: U64, purged: U64, goesOn: U64_BOOLEAN }),
  storable('advanced', 11, { steps: U64 }),
  storable('changed', 12, { created: U64_BOOLEAN }),
  storable('flow-published', 13, { flow: U64, messages: JOB_IDS }),
  storable('flow-batch-published', 21, {
    flows: listOf(COUNT, maybe({ write: writeFlowResult, read: readFlowResult })),
  }),
  storable('flow-cancelled', 14, { cancelled: U64 }),
  storable('response-stored', 15, { response: COPIED_FIELD }),
  storable('flow-repeated', 16, { flow: U64 }),
  storable('steps-recorded', 17, {
    flow: U64,
    positions: listOf(COUNT, U32),
    suspended: U64_BOOLEAN,
  }),
  storable('job-resumed', 18, {
    lease: maybe(struct({ token: COPIED_FIELD, deliveries: U32, leaseExpiresAt: U64 })),
  }),
  storable('output-appended', 19, { statuses: listOf(COUNT, oneOf(OUTPUT_STATUSES)) }),
  storable('children-added', 20, { published: U32 }),
];

function storable<Kind extends Success['kind']>(
  kind: Kind,
  number: number,
  fields: Fields<
    Omit<
      Extract<Success, { kind: Kind }>,
      'ok' | 'kind' | 'head' | 'leased' | 'advances' | 'retains'
    >
  >,
): { kind: Kind; number: number; layout: Layout<object> } {
  return { kind, number, layout: struct(fields) };
}

/** Encodes a result for storage under an idempotency key, as `| u8 version = 1 | u8 kind number | fields | [u8 1, if retains] |`. */
export function encodeResult(result: Success): Buffer {
  const found = STORABLE_RESULTS.find(({ kind }) => kind === result.kind);
  assert(found !== undefined, 'this kind of result cannot be stored under an idempotency key');
  return encode((to) => {
    found.layout.write(to.u8(VERSION).u8(found.number), result);
    if ('retains' in result) to.u8(1);
  });
}

/** Decodes the output of `encodeResult`, copying bodies and tokens. Returns `undefined` for malformed input. */
export function decodeResult(bytes: Buffer): Success | undefined {
  const from = new ByteReader(bytes);
  const [version, number] = [from.u8(), from.u8()];
  const found = STORABLE_RESULTS.find((each) => each.number === number);
  if (version !== VERSION || found === undefined) return undefined;
  const result = { ok: true, kind: found.kind, ...found.layout.read(from) } as Success;
  if (result.kind === 'received' && from.left > 0) {
    if (from.u8() !== 1) return undefined;
    Object.assign(result, { retains: true });
  }
  return from.complete ? result : undefined;
}

function writeFlowResult(to: ByteSink, result: FlowResult): void {
  const name = result.ok ? result.kind : result.code;
  const outcome = FLOW_OUTCOMES.find((each) => each === name);
  assert(outcome !== undefined, 'every outcome of a flow must have a stored form');
  FLOW_OUTCOME.write(to, outcome);
  if (result.ok) to.u64(result.flow);
  else if (result.deadLetter) JOB_ID.write(to, result.deadLetter);
  else to.field(result.topic ?? '');
  if ('messages' in result) JOB_IDS.write(to, result.messages);
}

function readFlowResult(from: ByteReader): FlowResult {
  const kind = FLOW_OUTCOME.read(from);
  if (kind === 'flow-published')
    return { ok: true, kind, flow: from.u64(), messages: JOB_IDS.read(from) };
  if (kind === 'flow-repeated') return { ok: true, kind, flow: from.u64() };
  if (kind === 'duplicate-of-dead-letter') return heldByDeadLetter(JOB_ID.read(from));
  return { ok: false, code: kind, topic: from.text() };
}

/** Added to the stored failure count of a delivery if a crash count follows. */
const HAS_CRASHES = 2 ** 31;

function writeDelivery(to: ByteSink, delivery: Delivery): void {
  assert(delivery.token.length === TOKEN_BYTES, 'a lease token must be TOKEN_BYTES long');
  writeResultMessage(to, delivery.message);
  to.bytes(delivery.token).u32(delivery.deliveries);
  if (delivery.crashes === undefined) to.u32(delivery.failures);
  else to.u32(delivery.failures + HAS_CRASHES).u32(delivery.crashes);
  to.u64(delivery.leaseExpiresAt);
}

function readDelivery(reader: ByteReader): Delivery {
  const [message, token] = [readResultMessage(reader), Buffer.from(reader.view(TOKEN_BYTES))];
  const [deliveries, stored] = [reader.u32(), reader.u32()];
  return {
    message,
    token,
    deliveries,
    failures: stored % HAS_CRASHES,
    ...(stored >= HAS_CRASHES && { crashes: reader.u32() }),
    leaseExpiresAt: reader.u64(),
  };
}

/** These numbers are stored on disk, so never reuse one. */
const SettledCode = {
  done: 0,
  already: 1,
  extended: 2,
  alreadyExtended: 3,
  'invalid-token': 4,
  'lease-lost': 5,
  'settled-otherwise': 6,
  cancelled: 7,
  'unknown-target': 8,
  paused: 9,
  'topic-full': 10,
  'message-too-large': 11,
  'too-many-copies': 12,
  'duplicate-of-dead-letter': 13,
  skipped: 14,
} as const;

const REFUSALS = [
  'invalid-token',
  'lease-lost',
  'settled-otherwise',
  'cancelled',
  'unknown-target',
  'paused',
  'topic-full',
  'message-too-large',
  'too-many-copies',
] as const;

function writeSettled(to: ByteSink, settled: Settled): ByteSink {
  if (!settled.ok) {
    const { code, deadLetter } = settled;
    to.u8(SettledCode[code]);
    return deadLetter === undefined ? to : to.u64(deadLetter.topicNumber).u64(deadLetter.sequence);
  }
  const { already, leaseExpiresAt, skipped } = settled;
  if (skipped !== undefined) {
    SKIPPED.write(to.u8(SettledCode.skipped), skipped);
    return to;
  }
  if (leaseExpiresAt === undefined) return to.u8(already ? SettledCode.already : SettledCode.done);
  return to.u8(already ? SettledCode.alreadyExtended : SettledCode.extended).u64(leaseExpiresAt);
}

function readSettled(reader: ByteReader): Settled {
  const number = reader.u8();
  if (number === SettledCode['duplicate-of-dead-letter'])
    return heldByDeadLetter({ topicNumber: reader.u64(), sequence: reader.u64() });
  if (number === SettledCode.skipped)
    return { ok: true, already: false, skipped: SKIPPED.read(reader) };
  const code = REFUSALS.find((each) => SettledCode[each] === number);
  if (code !== undefined) return { ok: false, code };
  if (number > SettledCode.alreadyExtended) reader.fail();
  const already = number === SettledCode.already || number === SettledCode.alreadyExtended;
  if (number < SettledCode.extended) return { ok: true, already };
  return { ok: true, already, leaseExpiresAt: reader.u64() };
}
