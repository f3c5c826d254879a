import { describe, expect, it } from '@jest/globals';
import { parseEvents } from '../src/cluster/cluster.ts';
import { Samples, times } from '../src/figures.ts';
import { CallTracker } from '../src/load/call-tracker.ts';
import type { TopicStats } from '../src/load/leader-connection.ts';
import { checkCounts, checkStates } from '../src/torture/audit.ts';
import { checkCatchUp, checkCopy, snapshotMs } from '../src/torture/faults/snapshot-and-backup.ts';
import { checkGrowth } from '../src/torture/faults/soak.ts';
import { type Account, Ledger, type Violation } from '../src/torture/ledger.ts';
import { rulesOf } from '../src/torture/loads/mixed.ts';
import { targetRows, checkCalls, sampleCalls } from '../src/torture/torture.ts';
import { terminate } from '../src/torture/trial.ts';

const kindsIn = (ledger: Ledger): Violation[] => [...ledger.violations.keys()];

function violationsOf(work: (ledger: Ledger) => unknown): Violation[] {
  const ledger = new Ledger();
  work(ledger);
  return kindsIn(ledger);
}

describe('popped messages', () => {
  /** Messages 0, 1 and 4 are confirmed, message 2 has an unknown outcome, and message 3 is rejected. */
  function popped(numbers: readonly number[], { unknownPops = 0, isOrdered = true } = {}) {
    const ledger = new Ledger();
    const account = ledger.open('t', { isOrdered });
    times(5, () => account.sending());
    for (const number of [0, 1, 4]) account.confirmed(number);
    account.refused(3);
    for (const number of numbers) account.popped(number);
    account.totals['unknown pops'] = unknownPops;
    account.close();
    return { examples: ledger.examples, totals: account.totals };
  }

  it.each([
    ['is missing', [0, 1, 4], 0],
    ['is present', [0, 1, 2, 4], 1],
    ['arrives late, because its order is not guaranteed', [0, 1, 4, 2], 1],
  ])('cause no violation if the message with an unknown outcome %s', (_which, numbers, there) => {
    const totals = {
      confirmed: 3,
      unknown: 1,
      refused: 1,
      'unknown but seen': there,
      consumed: numbers.length,
    };
    expect(popped(numbers)).toMatchObject({ examples: [], totals });
  });

  it.each([
    [[0, 4], 'lost: message 1 of t-0'],
    [[0, 1, 4, 1], 'popped twice: message 1 of t-0'],
    [[0, 1, 2, 2, 4], 'popped twice: message 2 of t-0'],
    [[0, 1, 4, 9], 'unexpected message: message 9 of t-0 was never sent'],
    [[0, 1, 4, NaN], 'unexpected message: message NaN of t-0 was never sent'],
    [
      [0, 1, 3, 4],
      'unexpected message: message 3 of t-0 was delivered although its publish was rejected or deduplicated',
    ],
    [[0, 4, 1], 'out of order: message 1 of t-0 was popped after message 4'],
  ])('%j is reported as %s', (numbers, example) => {
    expect(popped(numbers).examples).toEqual([example]);
  });

  it('may arrive in any order on an unordered topic', () => {
    expect(popped([4, 1, 0], { isOrdered: false }).examples).toEqual([]);
  });

  it('a pop with an unknown outcome accounts for only one missing message', () => {
    expect(popped([0, 1], { unknownPops: 1 }).examples).toEqual([]);
    expect(popped([0], { unknownPops: 1 }).examples).toEqual(['lost: message 4 of t-0']);
  });

  it('have every violation counted, but only five reported as examples', () => {
    const ledger = new Ledger();
    const account = ledger.open('t');
    times(200_000, () => account.confirmed(account.sending()));
    times(199_000, (number) => account.popped(number));
    account.close();
    expect([...ledger.violations]).toEqual([['lost', 1000]]);
    expect(ledger.examples).toHaveLength(5);
  });
});

describe('leased messages', () => {
  const rules = rulesOf(1);
  const numbers = times(1000, (number) => number);
  const hasKey = (n: number) => rules.keyOf?.(n) !== undefined;
  const PLAIN = numbers.find((n) => n > 2 && !hasKey(n) && !rules.mayExpire?.(n)) ?? NaN;
  const LAST_OF_KEY = numbers.findLast(hasKey) ?? NaN;
  const DUPLICATE = 1;

  type Step = (account: Account) => void;
  const lease =
    (delivery: number, startMs: number, n = PLAIN): Step =>
    (account) =>
      account.leased(n, { sequence: n + 1, delivery, startMs, endMs: startMs + 2000 });
  const ack =
    (delivery: number): Step =>
    (account) =>
      account.acked(PLAIN, delivery);
  const giveBack =
    (how: 'nack' | 'reject'): Step =>
    (account) =>
      account.returning(PLAIN, 1, how);
  const die =
    (reason: string, failures = 6, sequence = PLAIN + 1): Step =>
    (account) =>
      account.dead(PLAIN, { sequence, failures, death: { reason } });
  const handle =
    (sequence: number): Step =>
    (account) =>
      account.handled(PLAIN, sequence);
  const answer =
    (n: number, duplicate: boolean): Step =>
    (account) =>
      account.confirmed(n, { sequence: n + 1, duplicate });

  /** Publishes all messages, acks all except `PLAIN`, runs the steps and returns the violations. */
  const after = (steps: Step[]) =>
    violationsOf((ledger) => {
      const account = ledger.open('t', rules);
      for (const n of numbers) {
        const duplicate = rules.isDuplicate?.(n) === true;
        answer(account.sending(), duplicate)(account);
        if (n === PLAIN || duplicate) continue;
        lease(1, 1000 + n, n)(account);
        account.acked(n, 1);
      }
      for (const step of steps) step(account);
      account.close();
    });

  it.each<[string, Step[]]>([
    ['is acked on its second delivery', [lease(1, 5000), lease(2, 7000), ack(2)]],
    [
      'is nacked before its lease expires',
      [lease(1, 5000), giveBack('nack'), lease(2, 5001), ack(2), ack(2)],
    ],
    ['has its receive responses arrive out of order', [lease(2, 7000), lease(1, 5000), ack(2)]],
    ['is dead-lettered after too many failures', [die('failures')]],
    ['is rejected', [lease(1, 5000), giveBack('reject'), die('rejected')]],
    ['is handled twice by an SDK consumer', [handle(PLAIN + 1), handle(PLAIN + 1)]],
  ])('cause no violation if one %s', (_which, steps) => expect(after(steps)).toEqual([]));

  it.each<[Violation, Step[]]>([
    ['lost', []],
    ['lost', [lease(1, 5000)]],
    ['out of order', [lease(1, 1, LAST_OF_KEY)]],
    ['acked twice', [lease(1, 5000), lease(2, 7000), ack(2), ack(1)]],
    ['overlapping leases', [lease(1, 5000), lease(2, 6999), ack(2)]],
    ['overlapping leases', [lease(2, 6999), lease(1, 5000), ack(2)]],
    ['overlapping leases', [lease(1, 5000), lease(1, 5000), ack(1)]],
    ['delivered after its ack', [lease(1, 5000), ack(1), lease(2, 7000)]],
    ['delivered after its ack', [lease(1, 5000), lease(2, 7000), ack(1)]],
    ['published twice', [die('failures', 6, 5000)]],
    ['published twice', [die('failures'), die('failures')]],
    ['published twice', [handle(PLAIN + 1), handle(5000)]],
    ['acked and dead-lettered', [lease(1, 5000), ack(1), die('failures')]],
    ['wrong dead-letter reason', [die('expired')]],
    ['wrong dead-letter reason', [die('rejected')]],
    ['wrong dead-letter reason', [die('failures', 2)]],
    ['unexpected message', [lease(1, 5000, 1000)]],
    ['unexpected message', [lease(1, 5000, DUPLICATE)]],
    ['wrong deduplication result', [answer(DUPLICATE, false)]],
    ['wrong deduplication result', [answer(PLAIN, true)]],
  ])('are reported as %s (%#)', (kind, steps) => expect(after(steps)).toContain(kind));
});

describe('the audit of the nodes', () => {
  const discarded = { expired: 0, overflow: 0, purged: 0 };
  const right = {
    ready: 0,
    leased: 0,
    delayed: 0,
    dead: 0,
    published: 1,
    acked: 1,
    delivered: 1,
    deadLettered: 0,
    redriven: 0,
    discarded,
  };
  const counted = (...nodes: object[]) =>
    violationsOf((ledger) => {
      const account = ledger.open('t');
      account.confirmed(account.sending());
      account.handled(0, 1);
      account.close();
      checkCounts(
        ledger,
        account,
        nodes.map((node) => ({ ...right, ...node }) as TopicStats),
      );
    });

  it('allows deliveries whose response was lost and rates that differ between nodes', () => {
    expect(counted({ delivered: 2, rates: 1 }, { delivered: 2, rates: 2 })).toEqual([]);
  });

  it.each([
    { published: 2 },
    { published: 0 },
    { acked: 2 },
    { dead: 1 },
    { deadLettered: 1 },
    { redriven: 1 },
    { delayed: 1 },
    { delivered: 0 },
    { discarded: { ...discarded, purged: 1 } },
  ])('detects the wrong count %j', (wrong) => expect(counted(wrong)).toEqual(['wrong count']));

  it('detects nodes that disagree', () => {
    expect(counted({}, { delivered: 2 })).toEqual(['wrong count']);
  });

  it.each([
    ['7: hash ab', []],
    ['8: hash ab', ['state hash mismatch']],
    ['7: hash ac', ['state hash mismatch']],
  ])('compares the state at entry 7: hash ab with entry %s and reports %j', (other, kinds) => {
    const outputs = ['7: hash ab', other].map(
      (state) => `log ok\nstate  at entry ${state}, 1 topic`,
    );
    expect(violationsOf((ledger) => checkStates(ledger, outputs))).toEqual(kinds);
  });
});

describe('calls and exits', () => {
  it.each([
    ['term', ['failed call: publish: Error: gone']],
    ['rolling', ['failed call: publish: Error: gone']],
    ['kill', []],
  ] as const)(
    'a call that fails during the %s fault is reported as %j',
    async (fault, examples) => {
      const [ledger, calls] = [new Ledger(), new CallTracker()];
      await expect(calls.track('publish', () => Promise.reject(new Error('gone')))).rejects.toThrow(
        'gone',
      );
      checkCalls({ ledger, count: () => undefined }, calls.take(), [fault]);
      expect(ledger.examples).toEqual(examples);
    },
  );

  it.each([
    [true, []],
    [false, ['unclean exit']],
  ])('a node whose clean exit is %s is reported as %j', async (exitedCleanly, kinds) => {
    const ledger = new Ledger();
    await terminate(ledger, { name: 'node-0', stop: async () => exitedCleanly });
    expect(kindsIn(ledger)).toEqual(kinds);
  });

  it('failover times are compared with their targets, and stalls are measured above the median latency', () => {
    const samples = new Samples();
    for (const ms of [120, 120, 1600]) samples.add('kill: ms until an ack', ms);
    const calls = (...publish: number[]) => ({ tookMs: { publish, pop: [] }, failures: [] });
    sampleCalls(samples, 'term', calls(1, 2, 9), calls(3, 62));
    expect(targetRows(samples)).toMatchObject([
      { measured: 120, verdict: 'reached' },
      { measured: 1600, verdict: 'missed' },
      { measured: 60, verdict: 'reached' },
    ]);
  });
});

describe('a backup of messages 4, 0, 2, 6 that started after the first two were confirmed', () => {
  it.each([
    [[4, 0, 2, 6], []],
    [[4, 0], []],
    [[4, 2, 6], ['backup differs']],
    [[0, 4], ['backup differs']],
    [[4, 0, 2, 6, 7], ['backup differs']],
    [[4], ['missing in backup']],
    [undefined, ['missing in backup']],
  ])('and restores %j is reported as %j', (copy, kinds) => {
    const promised = { topic: 't', least: 2 };
    expect(violationsOf((ledger) => checkCopy(ledger, promised, [4, 0, 2, 6], copy))).toEqual(
      kinds,
    );
  });
});

describe('catching up by snapshot', () => {
  const LOG = `
{"level":"info","time":"2026-01-01T00:00:00.000Z","event":"opened","last":7,"msg":"…"}
{"level":"info","time":"2026-01-01T00:00:01.000Z","event":"snapshot-receiving","index":40,"msg":"…"}
{"level":"info","time":"2026-01-01T00:00:02.000Z","event":"snapshot-receiving","index":50,"msg":"…"}
rrmq-node: WARNING: no JSON
null
{"level":"info","time":"2026-01-01T00:00:02.500Z","event":"snapshot-installed","index":50,"msg":"…"}
{"level":"info","time":"2026-01-01T00:00:03.0`;

  it('is timed from the events in the node log', () => {
    expect(parseEvents(LOG, 0)).toHaveLength(4);
    expect(snapshotMs(LOG, 0)).toBe(500);
    expect(snapshotMs(LOG, Date.parse('2026-01-01T00:00:03Z'))).toBeNaN();
  });

  it.each([
    [500, 0.8, []],
    [500, 0.5, ['slow catch-up']],
    [NaN, 0.8, ['no snapshot']],
  ])('in %d ms at %d times the baseline throughput is reported as %j', (ms, share, kinds) => {
    expect(violationsOf((ledger) => checkCatchUp(ledger, ms, share))).toEqual(kinds);
  });
});

describe('a soak', () => {
  const flat = { 'acks/s': 1000, 'log MiB': [64], 'store on disk MiB': [1], 'private MiB': [80] };

  it.each([
    ['grows only during warm-up', [1, 20, 40, 40, 40, 40], []],
    ['shrinks', [40, 40, 40, 40, 20, 20], []],
    ['grows by a few hundred KiB', [1, 1, 1, 1, 1.5, 1.5], []],
    ['grows by a tenth', [40, 40, 40, 40, 44, 44], []],
    ['grows by a fifth', [40, 40, 40, 40, 48, 48], ['unbounded growth']],
    ['grows without bound', [10, 20, 30, 40, 50, 60], ['unbounded growth']],
  ])('checks a log, store or heap that %s', (_what, sizes, kinds) => {
    for (const name of ['log MiB', 'store on disk MiB', 'private MiB']) {
      const samples = sizes.map((size) => ({ ...flat, [name]: [size] }));
      expect(violationsOf((ledger) => checkGrowth(ledger, samples))).toEqual(kinds);
    }
  });

  it('compares the last third with the middle third, and does not treat falling throughput as a violation', () => {
    const ledger = new Ledger();
    const samples = [1, 1, 900, 1100, 400, 600].map((rate) => ({ ...flat, 'acks/s': rate }));
    expect(checkGrowth(ledger, samples)[0]).toMatchObject({
      middle: 1000,
      last: 500,
      'change %': -50,
    });
    expect(kindsIn(ledger)).toEqual([]);
  });

  it('requires a minimum number of samples', () => {
    expect(() => checkGrowth(new Ledger(), [flat, flat, flat])).toThrow('at least 6 samples');
  });
});
