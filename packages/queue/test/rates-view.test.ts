import { describe, expect, it } from '@jest/globals';
import type { QueueMachine } from '@rrmq/queue';
import { Life } from './support/life.ts';
import { CALLS, MINUTE_MS, TOKENS } from './support/rate-world.ts';
import { Script, type Settings, settingsWith } from './support/script.ts';

const DAY_MS = 86_400_000;
const DAILY = { limit: 5, periodMs: DAY_MS, burst: 1 };

/** Starts a machine in which `t` shares the rates of `model`. */
async function start(settings: Settings) {
  const life = await Life.begin({});
  const t = new Script(life.target);
  t.run({ kind: 'raise-version', version: 28 });
  t.create('model', settings);
  t.create('t', { rateFrom: 'model', leaseMs: 3_600_000 });
  const machine = (): QueueMachine => life.target.machine;
  return { life, t, machine };
}

const job = (tokens: number) => ({ text: String(tokens), job: { cost: { tokens } } });

describe('the view of rates', () => {
  it('names the limit that holds the next job, its cost and its start', async () => {
    const { t, machine } = await start({ rates: [CALLS, TOKENS] });
    t.publish(job(30_000), job(20_000), job(1));
    expect(machine().rates.findHold('t', t.at)).toBeUndefined();
    t.receive(9);
    expect(machine().rates.findHold('t', t.at)).toEqual({
      owner: 'model',
      startsAt: t.at + MINUTE_MS,
      rate: { ...TOKENS, used: 30_000, cost: 20_000, by: 'limit' },
    });
    const paced = { startsAt: t.at + 39_002, rate: { cost: 1, by: 'pacing' } };
    expect(machine().rates.findHold('t', t.at, 3)).toMatchObject(paced);
    expect(machine().rates.findHoldOfCost('t', t.at, { tokens: 1 })).toMatchObject(paced);
    expect(machine().obstacles.nextDeliveryAt('t')).toBe(t.at + MINUTE_MS);
    expect(machine().activity('t', t.at)).toMatchObject({ heldBack: 2, available: 0 });
    expect(machine().available('t', t.at + MINUTE_MS)).toBe(1);
  });

  it('tells the even spacing of a daily quota from its exhaustion', async () => {
    const { t, machine } = await start({ rate: DAILY });
    t.publish(...Array<string>(6).fill('a'));
    const holds = Array.from({ length: 5 }, () => {
      t.pass(DAY_MS / 5).pop();
      return machine().rates.findHold('t', t.at);
    });
    expect(holds.map((hold) => [hold?.rate?.used, hold?.rate?.by])).toEqual([
      [1, 'pacing'],
      [2, 'pacing'],
      [3, 'pacing'],
      [4, 'pacing'],
      [5, 'limit'],
    ]);
    expect(holds[4]?.startsAt).toBe(t.at + DAY_MS / 5);
  });

  it.each(['reopen', 'crash', 'move', 'restore'] as const)(
    'shows the same usage, pause and sharers after a %s',
    async (event) => {
      const { life, t, machine } = await start({ rates: [CALLS, TOKENS] });
      t.publish(job(700));
      t.receive();
      const { token } = t.delivery('700');
      t.settle({ action: 'release', token, delayMs: 5000, pausesTopic: true });
      await (event === 'restore' ? life.restore(false) : life.meet(event));
      const { rates } = machine();
      expect(rates.usage('t', t.at)).toEqual({
        owner: 'model',
        pausedUntil: t.at + 5000,
        rates: [
          { ...CALLS, used: 1 },
          { ...TOKENS, used: 700 },
        ],
      });
      expect(rates.findHold('t', t.at)).toMatchObject({ startsAt: t.at + 5000, rate: undefined });
      expect(rates.usage('model', t.at + MINUTE_MS)?.rates.map(({ used }) => used)).toEqual([0, 0]);
      expect(rates.sharers('model')).toEqual(['t']);
      expect(rates.findRefusal('model', undefined)?.code).toBe('rate-in-use');
    },
  );

  it('refunds a start from before a restart', async () => {
    const { life, t, machine } = await start({ rates: [TOKENS] });
    t.publish(job(700));
    t.receive();
    await life.meet('reopen');
    t.settle({ action: 'cost', token: t.delivery('700').token, cost: { tokens: 5 } });
    expect(machine().rates.usage('t', t.at)?.rates[0]?.used).toBe(5);
  });

  it('reports every sharer as changed when the usage changes', async () => {
    const { t, machine } = await start({ rates: [TOKENS] });
    t.create('u', { rateFrom: 'model' });
    t.create('plain');
    t.publish('a');
    machine().takeChangedTopics();
    t.receive();
    const changed = [...(machine().takeChangedTopics()?.values() ?? [])];
    expect(changed.toSorted()).toEqual(['model', 't', 'u']);
  });

  it('has nothing for a topic without rates, whose costs need no job counters', async () => {
    const { t, machine } = await start({ rates: [TOKENS] });
    t.run({ kind: 'create-topic', topic: 'plain', settings: settingsWith() });
    t.publishTo('plain', job(1));
    t.receive(1, { topic: 'plain' });
    t.settle({ action: 'cost', token: t.delivery('1').token, cost: { tokens: 5 } }, 'plain');
    expect([machine().rates.usage('plain', t.at), machine().findTurnOwner('plain')]).toEqual([
      undefined,
      undefined,
    ]);
    const { jobs, limiting, meters } = machine().inspect().topics.get('plain') ?? {};
    expect([jobs, limiting, meters]).toEqual([undefined, undefined, undefined]);
  });
});
