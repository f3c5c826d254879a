import assert from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { type Command, type QueueResult, type Settlement, VERSION_MAX } from '@rrmq/queue';
import { proposeWhole } from '@rrmq/queue/internal';
import { type FinalOutcome, type Outcome, logTime } from '@rrmq/raft';
import { applyNext, machineAfter, run, runAsLeader } from '../support/commands.ts';
import { publishOf, receiveOf, settingsWith } from '../support/script.ts';

const DONE = { ok: true, already: false };

/** Leases four messages as one batch, in a topic where an entry can complete only one of them. */
async function leasedBatch() {
  const queue = await machineAfter([
    { kind: 'raise-version', version: VERSION_MAX },
    { kind: 'create-topic', topic: 't', settings: settingsWith({ retention: { maxMessages: 9 } }) },
    publishOf('t', ['a', 'b', 'c', 'd']),
  ]);
  const result = runAsLeader(queue, receiveOf(4));
  assert(result.ok && result.kind === 'received');
  const token = result.leased?.list(true)[0]?.token ?? Buffer.alloc(0);
  run(queue, { kind: 'set-budget', limits: { steps: 1000, bytes: 1, resultBytes: 1e6 } });
  const settle: Settlement[] = [
    { action: 'ack', token, part: { first: 0, last: 2 } },
    { action: 'reject', token, part: { first: 3, last: 3 } },
  ];
  const commit = (bytes: Buffer): FinalOutcome<QueueResult> => {
    const applied = applyNext(queue, bytes, 0);
    return { kind: 'committed', index: queue.appliedIndex, at: logTime(0), result: applied };
  };
  /** Proposes a command. `fate` decides the outcome of each entry, numbered from 1. */
  const propose = (
    command: Command,
    fate: (bytes: Buffer, entry: number) => Outcome<QueueResult> = commit,
  ): Outcome<QueueResult> => {
    const outcomes: Outcome<QueueResult>[] = [];
    let entries = 0;
    const group = {
      propose(bytes: unknown, done: (outcome: Outcome<QueueResult>) => void): void {
        assert(Buffer.isBuffer(bytes));
        entries += 1;
        done(fate(bytes, entries));
      },
    };
    const timers = { after: (_: number, act: () => void) => (act(), () => undefined) };
    proposeWhole({ group, queue, timers }, command, 'shrinks', (outcome) => outcomes.push(outcome));
    assert(outcomes[0] !== undefined && outcomes.length === 1);
    return outcomes[0];
  };
  return { queue, commit, propose, command: { kind: 'settle', topic: 't', settle } as const };
}

describe('settlements that need several entries', () => {
  it('have one result, after all of them have taken effect', async () => {
    const { queue, propose, command } = await leasedBatch();
    expect(propose(command)).toMatchObject({ result: { settled: [DONE, DONE, DONE, DONE] } });
    expect(queue.stats('t')).toMatchObject({ completed: 3, dead: 1, leased: 0 });
  });

  it('are followed by the deliveries of their receive command', async () => {
    const { queue, propose, command } = await leasedBatch();
    run(queue, publishOf('t', ['e']));
    const outcome = propose({ ...receiveOf(), settle: command.settle });
    assert(outcome.kind === 'committed' && outcome.result.ok && outcome.result.kind === 'received');
    const { settled, leased, deliveries } = outcome.result;
    expect([settled.length, leased?.count, String(deliveries[0]?.message.body)]).toEqual([
      4,
      1,
      'e',
    ]);
  });

  it('have the same result when they are repeated under an idempotency key, also after an interruption', async () => {
    const { commit, propose, command } = await leasedBatch();
    const once = { kind: 'once', key: 'k'.repeat(256), command } as const;
    const moved = { kind: 'refused', reason: 'not-leader' } as const;
    expect(propose(once, (bytes, entry) => (entry === 3 ? moved : commit(bytes)))).toEqual({
      kind: 'unknown',
    });
    const whole = { result: { settled: [DONE, DONE, DONE, DONE] } };
    expect([propose(once), propose(once)]).toMatchObject([whole, whole]);
  });

  it.each(['unconfirmed', 'transferring', 'overloaded'] as const)(
    'wait while the leader is %s, but not forever',
    async (reason) => {
      const { commit, propose, command } = await leasedBatch();
      const refusal = { kind: 'refused', reason } as const;
      expect(propose(command, (bytes, entry) => (entry === 1 ? commit(bytes) : refusal))).toEqual({
        kind: 'unknown',
      });
      const outcome = propose(command, (bytes, entry) =>
        entry % 2 === 1 ? commit(bytes) : refusal,
      );
      expect(outcome).toMatchObject({ result: { settled: [{ already: true }, DONE, DONE, DONE] } });
    },
  );

  it('are refused only if no entry was appended', async () => {
    const { propose, command } = await leasedBatch();
    const moved = { kind: 'refused', reason: 'not-leader' } as const;
    expect(propose(command, () => moved)).toEqual(moved);
  });

  it('fail individually once the topic has been deleted', async () => {
    const { queue, commit, propose, command } = await leasedBatch();
    const outcome = propose(command, (bytes, entry) => {
      if (entry === 3) run(queue, { kind: 'delete-topic', topic: 't' });
      return commit(bytes);
    });
    const lost = { ok: false, code: 'invalid-token' };
    expect(outcome).toMatchObject({ result: { settled: [DONE, DONE, lost, lost] } });
  });

  it.each([
    [1, []],
    [4, [{ result: { settled: [DONE, DONE, DONE, DONE] } }]],
  ])(
    'report a late outcome only if it is whole, with entry %i in doubt',
    async (doubted, expected) => {
      const { commit, propose, command } = await leasedBatch();
      const outcome = propose(command, (bytes, entry) =>
        entry === doubted
          ? { kind: 'unknown', later: (notify) => notify(commit(bytes)) }
          : commit(bytes),
      );
      const late: unknown[] = [];
      assert(outcome.kind === 'unknown');
      outcome.later?.((final) => late.push(final));
      expect(late).toMatchObject(expected);
    },
  );
});
