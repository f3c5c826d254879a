import { describe, expect, it } from '@jest/globals';
import { type Command, MemoryStoreHost, type QueueMachine, type Settlement } from '@rrmq/queue';
import { create, openMachine, run } from './support/commands.ts';
import { START } from './support/histories.ts';

const MESSAGES = 1000;

/** Creates a machine whose store has a topic with `MESSAGES` messages. */
async function withBacklog(host = new MemoryStoreHost()): Promise<QueueMachine> {
  const machine = await openMachine({ host });
  run(machine, create('t'), START);
  const messages = Array.from({ length: MESSAGES }, () => ({ contentType: '', body: 'x' }));
  run(machine, { kind: 'publish', topic: 't', producer: undefined, messages }, START);
  const secret = Buffer.alloc(16, 7);
  run(machine, { kind: 'receive', topic: 't', max: 0, settle: [], secret }, START);
  await machine.flush();
  return machine;
}

/** Leases all messages and returns the command that releases them. */
function leaseAll(machine: QueueMachine): Command {
  const result = run(machine, { kind: 'receive', topic: 't', max: MESSAGES, settle: [] }, START);
  const deliveries = result.ok && result.kind === 'received' ? result.deliveries : [];
  expect(deliveries).toHaveLength(MESSAGES);
  const settle = deliveries.map(({ token }): Settlement => ({
    action: 'extend',
    token,
    leaseMs: 9000,
  }));
  return { kind: 'settle', topic: 't', settle };
}

describe('changed leases', () => {
  it('each count as dirty once until they are flushed, because many of them block the event loop', async () => {
    const machine = await withBacklog();
    const extend = leaseAll(machine);
    // Leases of consecutive messages count as one until they differ.
    expect(machine.dirtyBytes).toBeLessThan(256 * 100);
    run(machine, extend, START);
    const bytes = machine.dirtyBytes;
    expect(bytes).toBeGreaterThan(256 * MESSAGES);
    run(machine, extend, START);
    expect(machine.dirtyBytes).toBe(bytes);
    await machine.flush();
    expect(machine.dirtyBytes).toBe(0);
    run(machine, extend, START);
    expect(machine.dirtyBytes).toBe(bytes);
  });

  it.each([
    ['stays', 1],
    ['is deleted meanwhile', 0],
  ])('are dirty again after a failed flush if their topic still exists: it %s', async (_, part) => {
    const host = new MemoryStoreHost();
    const machine = await withBacklog(host);
    run(machine, leaseAll(machine), START);
    const bytes = machine.dirtyBytes;
    host.failNext('commit', 'ENOSPC');
    const flush = machine.flush().catch(() => undefined);
    if (part === 0) run(machine, { kind: 'delete-topic', topic: 't' }, START);
    await flush;
    // A few other records are dirty in addition to the leases.
    expect(Math.round(machine.dirtyBytes / bytes)).toBe(part);
    await machine.flush();
    expect(machine.dirtyBytes).toBe(0);
  });
});
