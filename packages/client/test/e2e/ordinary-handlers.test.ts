/** Runs each ordinary handler straight through and with a resume at every call, against a real database. */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { createLimiter } from '@rrmq/test-support/handler-rules/limiter';
import { type Shops, startShops } from '@rrmq/test-support/handler-rules/shop';
import { hasPostgres } from '@rrmq/test-support/postgres';
import { HANDLERS } from './ordinary-handlers/handlers.ts';
import { type Player, startPython, startTypeScript } from './ordinary-handlers/players.ts';
import { EQUAL, STOPPED, type Scenario, UNSEEN } from './ordinary-handlers/scenarios.ts';

/** The runs mostly wait. Each has a few connections, and PostgreSQL allows 100. */
const LANES = 8;

const FIXED = Object.entries(STOPPED).map(([name, each]) => [`${name}Fixed`, each] as const);
const ALL: (readonly [string, Scenario])[] = [
  ...Object.entries({ ...EQUAL, ...STOPPED, ...UNSEEN }),
  ...FIXED,
];

const languages = [
  { language: 'typescript', start: startTypeScript },
  ...(process.env['RRMQ_TEST_PYTHON'] === '1' ? [{ language: 'python', start: startPython }] : []),
];

interface Outcome {
  readonly effects: readonly string[];
  readonly rows: unknown;
  readonly result?: unknown;
  readonly reason?: string;
}

const describeEnding = ({ effects, result = null, reason }: Scenario): object => ({
  effects,
  ...(reason === undefined ? { result } : { reason: expect.stringMatching(reason) }),
});

it('has a scenario for every handler', () => {
  expect(ALL.map(([name]) => name).toSorted()).toEqual(Object.keys(HANDLERS).toSorted());
});

(hasPostgres ? describe : describe.skip).each(languages)('in $language', ({ start }) => {
  let shops: Shops;
  let player: Player;
  const outcomes = new Map<string, Promise<Outcome[]>>();

  beforeAll(async () => {
    [shops, player] = await Promise.all([startShops(), start()]);
    const limit = createLimiter(LANES);
    for (const [handler, scenario] of ALL) {
      const play = async (resume: boolean): Promise<Outcome> => {
        await using shop = await shops.open();
        const ending = await player.play({ handler, scenario, resume, shop });
        return { ...ending, ...(await shop.inspect()) };
      };
      const both = Promise.all([false, true].map((resume) => limit(() => play(resume))));
      // The scenario's own test reports the error.
      both.catch(() => undefined);
      outcomes.set(handler, both);
    }
  });

  afterAll(async () => {
    await Promise.allSettled(outcomes.values());
    await player[Symbol.asyncDispose]();
    await shops[Symbol.asyncDispose]();
  });

  it.each([...Object.entries(EQUAL), ...FIXED])(
    '%s is the same after resumes',
    async (name, scenario) => {
      const [straight, resumed] = (await outcomes.get(name)) ?? [];
      expect(straight).toEqual({ ...describeEnding(scenario), rows: expect.anything() });
      expect(resumed).toEqual({ ...describeEnding(scenario), rows: straight?.rows });
    },
  );

  it.each(Object.entries(STOPPED))('%s stops with advice', async (name, scenario) => {
    const [straight, resumed] = (await outcomes.get(name)) ?? [];
    const { effectsBefore: effects, advice, adviceStraight } = scenario;
    const unresumed = adviceStraight ? { effects, reason: adviceStraight } : scenario;
    expect(straight).toMatchObject(describeEnding(unresumed));
    expect(resumed).toMatchObject(describeEnding({ effects, reason: advice }));
  });

  it.each(Object.entries(UNSEEN))('%s differs as the manual warns', async (name, scenario) => {
    const [straight, resumed] = (await outcomes.get(name)) ?? [];
    expect(straight).toMatchObject({ result: null, effects: scenario.effects });
    expect(resumed).toMatchObject({ result: null, effects: scenario.effectsResumed });
  });
});

(hasPostgres ? describe : describe.skip)('a job that has stopped', () => {
  let shops: Shops;
  let player: Player;

  beforeAll(async () => {
    [shops, player] = await Promise.all([startShops(), startTypeScript()]);
  });

  afterAll(async () => {
    await player[Symbol.asyncDispose]();
    await shops[Symbol.asyncDispose]();
  });

  const redriven = Object.entries(STOPPED).filter(([, { redrive }]) => redrive !== undefined);
  it.each(redriven)('finishes once %s is fixed', async (handler, scenario) => {
    const { redrive } = scenario;
    await using shop = await shops.open();
    const ending = await player.play({ handler, scenario, resume: true, shop, redrive });
    const expected = describeEnding({ ...scenario, ...redrive });
    expect({ ...ending, ...(await shop.inspect()) }).toMatchObject(expected);
  });
});
