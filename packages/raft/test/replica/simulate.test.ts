import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { ApplyContext } from '../../src/index.ts';
import { type SimRandom, SimulationFailed, simulate } from '../../src/testing/index.ts';

interface Deposit {
  readonly account: string;
  readonly amount: number;
}

interface Saved {
  readonly balances: Record<string, number>;
  readonly receipts: number;
  readonly lastMs: number;
}

class Bank {
  balances: Record<string, number> = {};
  receipts = 0;
  lastMs = 0;

  apply({ account, amount }: Deposit, { timeMs }: ApplyContext): number {
    if (amount === 0) throw new RangeError('The amount must be positive.');
    this.balances[account] = (this.balances[account] ?? 0) + amount;
    this.lastMs = timeMs;
    return (this.receipts += 1);
  }

  snapshot(): Saved {
    return { balances: this.balances, receipts: this.receipts, lastMs: this.lastMs };
  }

  restore(saved: Saved): void {
    Object.assign(this, saved);
  }
}

const command = (random: SimRandom): Deposit => ({
  account: random.pick(['ada', 'bob', 'eve']),
  amount: random.between(0, 20),
});

const bankWith = (change: (bank: Bank) => object) => (): Bank => {
  const bank = new Bank();
  return Object.assign(bank, change(bank));
};

function fail(): never {
  throw new Error('Broken.');
}

describe('simulate', () => {
  const warnings = jest.spyOn(process, 'emitWarning').mockReturnValue();
  beforeEach(() => void warnings.mockClear());

  it('passes a correct machine through every kind of fault, and replays a seed exactly', async () => {
    const run = async () => {
      const times: number[] = [];
      const observe = ({ lastMs }: Bank): void => void times.push(lastMs);
      const machine = (): Bank => new Bank();
      const { applyErrors, ...report } = await simulate({ seed: 1, machine, command, observe });
      return { report, times, errors: applyErrors.map(({ count }) => count) };
    };
    const first = await run();
    expect(Object.entries(first.report).filter(([, count]) => count === 0)).toEqual([]);
    expect(await run()).toEqual(first);
  });

  it.each<[string, (bank: Bank) => object, RegExp]>([
    [
      'uses random numbers',
      (bank) => ({ apply: () => void (bank.lastMs = Math.random()) }),
      /^The state of node \d diverged at command 1, \{"account".*\n {2}Expected: .*\n {2}Received: /,
    ],
    [
      'omits state from its snapshot',
      (bank) => ({ snapshot: () => ({ balances: bank.balances }) }),
      /^The result of node \d diverged .* snapshot\(\) includes all state/,
    ],
    [
      'ignores its snapshot',
      () => ({ restore: () => undefined }),
      /^The state of node \d diverged when it restored the snapshot/,
    ],
    [
      'returns a promise',
      () => ({ apply: () => Promise.resolve(1) }),
      /^machine.apply\(\) returned a promise/,
    ],
    [
      'throws from its snapshot in some states',
      (bank) => ({
        snapshot: () => (bank.receipts === 3 ? fail() : Bank.prototype.snapshot.call(bank)),
      }),
      /^machine.snapshot\(\) failed: Broken\. Fix/,
    ],
    ['throws from restore', () => ({ restore: fail }), /^machine.restore\(\) failed: Broken\. Fix/],
    [
      'returns a rejected promise from its snapshot',
      () => ({ snapshot: () => Promise.reject(new Error('Broken.')) }),
      /^machine.snapshot\(\) returned a promise/,
    ],
    [
      'puts a Map in its snapshot',
      () => ({ snapshot: () => ({ balances: new Map() }) }),
      /snapshot.balances is an instance of Map/,
    ],
  ])('fails with a replayable seed if the machine %s', async (_, change, message) => {
    const run = (seed: number) =>
      simulate({ seed, machine: bankWith(change), command }).catch((error: unknown) => error);
    const [error, replayed] = [await run(7), await run(7)] as [SimulationFailed, SimulationFailed];
    expect(error).toBeInstanceOf(SimulationFailed);
    expect(error).toMatchObject({ seed: 7, message: expect.stringMatching(message) });
    expect(error.message).toMatch(/\nReplay this failure with seed 7\.$/);
    expect(replayed.message.split('\n')[0]).toBe(error.message.split('\n')[0]);
  });

  it('reports each exception from apply once, with its command and stack', async () => {
    const machine = bankWith(() => ({ apply: fail }));
    const { commands, applyErrors } = await simulate({ seed: 3, machine, command, durationMs: 1 });
    expect(applyErrors).toEqual([
      {
        message: 'Broken',
        count: commands,
        command: { account: expect.any(String), amount: expect.any(Number) },
        stack: expect.stringContaining('simulate.test.ts'),
      },
    ]);
    expect(warnings.mock.calls).toEqual([
      [
        expect.stringContaining(`threw for ${commands} of ${commands} commands with seed 3`),
        { type: 'RaftWarning', detail: `  ${commands} × Broken` },
      ],
    ]);
  });

  it('fails if observe throws after a command', async () => {
    const observe = ({ receipts }: Bank): unknown => receipts === 3 && fail();
    const run = simulate({ seed: 3, machine: () => new Bank(), command, observe });
    await expect(run).rejects.toThrow('observe() failed: Broken');
  });

  it('finds omitted state that only reads use, through observe', async () => {
    const machine = bankWith((bank) => ({ snapshot: () => ({ receipts: bank.receipts }) }));
    const run = simulate({ seed: 2, machine, command, observe: (bank) => bank.balances });
    await expect(run).rejects.toThrow('diverged when it restored the snapshot');
  });

  it.each<[object, string]>([
    [{ seed: 0.5 }, 'Option "seed" must be an integer'],
    [{ machine: new Bank() }, 'Option "machine" must be a function'],
    [{ command: () => undefined }, 'The generated command is undefined'],
  ])('rejects the options %j', async (options, text) => {
    await expect(
      simulate({ seed: 1, machine: () => new Bank(), command, ...options }),
    ).rejects.toThrow(text);
  });
});
