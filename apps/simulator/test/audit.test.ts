import { describe, expect, it } from '@jest/globals';
import {
  type Command,
  MemoryStoreHost,
  QueueMachine,
  type QueueResult,
  encodeCommand,
} from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { Audit } from '../src/audit/audit.ts';
import { Coverage } from '../src/coverage.ts';

const SECRET = Buffer.from('sixteen bytes ..');
const LEASE_MS = 30_000;

const create: Command = { kind: 'create-topic', topic: 't' };
const receive: Command = { kind: 'receive', topic: 't', max: 1, settle: [], secret: SECRET };
const publish = (...bodies: readonly string[]): PlainCommand => ({
  kind: 'publish',
  topic: 't',
  producer: undefined,
  messages: bodies.map((body) => ({ contentType: '', body: Buffer.from(body), dedupId: body })),
});
const ack = (token: Uint8Array): Command => ({
  kind: 'settle',
  topic: 't',
  settle: [{ action: 'ack', token }],
});

/** A state machine whose entries are reported to an audit, with a way to report fake entries. */
class AuditedMachine {
  readonly coverage = new Coverage();
  readonly audit = new Audit((error) => {
    throw error;
  }, this.coverage);
  readonly #machine: QueueMachine;
  #index = 0;

  private constructor(machine: QueueMachine) {
    this.#machine = machine;
  }

  static async open(...history: readonly Command[]): Promise<AuditedMachine> {
    const machine = new QueueMachine({ host: new MemoryStoreHost() });
    await machine.open(1);
    const audited = new AuditedMachine(machine);
    for (const command of history) audited.run(command);
    return audited;
  }

  run(command: Command, at = 0): QueueResult {
    this.#index += 1;
    const bytes = encodeCommand(command);
    const result = this.#machine.apply(bytes, logTime(at), logIndex(this.#index));
    this.#report(bytes, at, result);
    return result;
  }

  /** Reports an entry to the audit without applying it to the state machine. */
  fake(command: Command, result: QueueResult, at = 0): void {
    this.#index += 1;
    this.#report(encodeCommand(command), at, result);
  }

  #report(command: Buffer, at: number, result: QueueResult): void {
    const entry = { index: logIndex(this.#index), at: logTime(at), command, result };
    this.audit.applied(this.#machine, entry);
  }
}

function tokenOf(result: QueueResult): Buffer {
  if (!result.ok || result.kind !== 'received') throw new Error('nothing was received');
  return result.deliveries[0]?.token ?? Buffer.alloc(0);
}

const SETTLED = { ok: true, kind: 'settled', topicNumber: 1 } as const;

describe('the log audit', () => {
  it('accepts the results of the real state machine', async () => {
    const audited = await AuditedMachine.open(create, publish('a', 'b'));
    const token = tokenOf(audited.run(receive));
    audited.run(ack(token));
    audited.run(ack(token));
    audited.run(receive, 5);
    audited.run({ kind: 'advance' }, LEASE_MS + 5);
    audited.run(receive, LEASE_MS + 5);
    expect(audited.coverage.counts.get('redelivered')).toBe(1);
    expect(audited.coverage.counts.get('settled-again')).toBe(1);
  });

  it('detects two valid tokens for one message', async () => {
    const audited = await AuditedMachine.open(create, publish('a'));
    const first = audited.run(receive);
    expect(() => audited.fake(receive, first, LEASE_MS - 1)).toThrow('two valid tokens');
  });

  it('detects a settlement that succeeds after the lease expired', async () => {
    const audited = await AuditedMachine.open(create, publish('a'));
    const token = tokenOf(audited.run(receive));
    const settled = [{ ok: true, already: false }] as const;
    const release = { kind: 'settle', topic: 't', settle: [{ action: 'release', token }] } as const;
    expect(() => audited.fake(release, { ...SETTLED, settled }, LEASE_MS)).toThrow(
      'succeeded 0 ms after the lease expired',
    );
  });

  it('detects the rejection of a valid token', async () => {
    const audited = await AuditedMachine.open(create, publish('a'));
    const token = tokenOf(audited.run(receive));
    const settled = [{ ok: false, code: 'lease-lost' }] as const;
    expect(() => audited.fake(ack(token), { ...SETTLED, settled }, LEASE_MS - 1)).toThrow(
      'failed with lease-lost while the lease had 1 ms left',
    );
  });

  it('detects the redelivery of an acked message', async () => {
    const audited = await AuditedMachine.open(create, publish('a'));
    const first = audited.run(receive);
    audited.run(ack(tokenOf(first)));
    expect(() => audited.fake(receive, first)).toThrow('again after it was acked');
  });

  it('detects a message that was never published', async () => {
    const audited = await AuditedMachine.open(create, publish('a'));
    const other = await AuditedMachine.open(create, publish('z', 'y'), receive);
    expect(() => audited.fake(receive, other.run(receive))).toThrow('was never published');
  });

  it('detects two messages with the same dedup ID', async () => {
    const audited = await AuditedMachine.open(create, publish('a'));
    const added = { ok: true, kind: 'published', topicNumber: 1, firstSequence: 2 } as const;
    const result = { ...added, count: 1, duplicate: false, repeated: [] };
    expect(() => audited.fake(publish('a'), result)).toThrow('dedup id a was accepted twice');
  });

  it('detects a request that is applied twice', async () => {
    const once: Command = { kind: 'once', key: 'k', command: publish('a') };
    const audited = await AuditedMachine.open(create, once);
    const result = { ok: true, kind: 'published', topicNumber: 1, firstSequence: 2 } as const;
    const again = { ...result, count: 1, duplicate: false, repeated: [] };
    expect(() => audited.fake(once, again)).toThrow('was executed twice');
  });

  it('detects a response that belongs to a different command', async () => {
    const audited = await AuditedMachine.open(create);
    const result = audited.run(publish('a'));
    const check = () =>
      audited.audit.checkResponse(encodeCommand(publish('b')), { index: logIndex(2), result });
    expect(check).toThrow('the result of entry 2, which contains a different command');
  });
});
