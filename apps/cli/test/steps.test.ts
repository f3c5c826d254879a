import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Topic } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' }, size: { columns: 120, rows: 24 } };
const quiet = { onError: () => undefined };
const retention = { completedMs: 3_600_000 };
const twice = { maxFailures: 2, backoff: { initialMs: 1 } };

let real: RealNodes;
let topics = 0;

beforeAll(async () => {
  real = await RealNodes.start(1);
});

afterAll(() => real[Symbol.asyncDispose]());

const run = (line: string, around = {}) => real.run(line.split(' '), around);
const stats = async ({ name }: Topic) => (await real.client.topics.get(name)).stats;
const namesOf = async (topic: Topic, id: string) => (await topic.steps(id)).map(({ name }) => name);

async function create(settings = {}): Promise<Topic> {
  topics += 1;
  await real.client.topics.create(`topic${topics}`, { retention, ...settings });
  return real.client.topic(`topic${topics}`);
}

/** Runs an order that is refunded because it cannot be shipped. `fix` starts a worker that can ship. */
async function failOrder(orders: Topic) {
  const effects: string[] = [];
  const consume = (canShip: boolean) =>
    orders.consume(async (job) => {
      for (const name of ['reserve', 'charge']) await job.step(name, () => effects.push(name));
      try {
        await job.step(
          'ship',
          ({ attempt }) => {
            if (!canShip) throw new Error(`Carrier ${attempt} is \u001b[31moffline`);
            effects.push('ship');
          },
          twice,
        );
      } catch (error) {
        await job.step('refund', () => effects.push('refund'));
        throw error;
      }
    }, quiet);
  await using _ = consume(false);
  const { id } = await orders.publish(1);
  await until('the failure', async () => (await orders.message(id)).state === 'dead');
  return { id, effects, fix: () => consume(true) };
}

it('says why the result of a step was not stored', async () => {
  const pages = await create();
  await using _ = pages.consume(async (job) => {
    await job.step('fetch', () => new Response('page'));
  }, quiet);
  const { id } = await pages.publish(1);
  await pages.waitFor(id);
  for (const around of [{}, onTerminal])
    expect((await run(`show ${pages.name} ${id}`, around)).out).toMatch(
      /result not stored: .*Response/,
    );
});

describe('a job with a fan-out', () => {
  it('has the counts of its children in its details, its step, its flow and the list', async () => {
    const [extracts, cells] = [await create(), await create()];
    await using _ = extracts.consume(
      (job) => job.callMany('cell', cells, Array.from({ length: 1200 }), { settle: true }),
      { idleMs: 0 },
    );
    const { id } = await extracts.publish(1);
    await until('the wait', async () => (await extracts.message(id)).state === 'waiting');
    const [first, second] = await cells.receive({ max: 2 });
    await Promise.all([first?.ack(), second?.reject()]);

    const counts = '1 of 1,200 completed, 1 failed';
    const { out } = await run(`show ${extracts.name} ${id}`, onTerminal);
    expect(out).toMatch(new RegExp(`^children +${counts}$`, 'm'));
    expect(out).toContain(`│ children in "${cells.name}": ${counts}\n`);
    const { ownFlow } = await extracts.message(id);
    for (const line of [`peek ${extracts.name} --state waiting`, `flow show ${ownFlow}`])
      expect((await run(line, onTerminal)).out).toContain(counts);
    expect((await run('flow ls')).out).toBe('');
    expect((await run('flow ls --include-jobs')).out.split('\n')).toContain(ownFlow);
  });
});

describe('rrmq dead redrive --from-step', () => {
  it('keeps the earlier steps of a job that changes topics', async () => {
    const [orders, other] = [await create(), await create()];
    const { id } = await failOrder(orders);
    const line = `dead redrive ${orders.name} ${id} --to ${other.name} --from-step ship --yes`;
    expect((await run(line, onTerminal)).out).toMatch(/^\S+ +ship +run .*\n\S+ +refund +run /m);
    const [delivery] = await other.receive();
    await delivery?.reject('Still offline');
    const { out } = await run(
      `dead redrive ${other.name} ${id} --from-step charge --yes`,
      onTerminal,
    );
    expect(out).toMatch(new RegExp(String.raw`^\S+ +charge +run +${other.name}$`, 'm'));
    expect(await other.steps(id)).toMatchObject([{ name: 'reserve', recordedIn: other.name }]);
    expect(await stats(other)).toMatchObject({ ready: 1 });
  });

  it.each(['its dead-letter queue', 'a dead-letter topic'])('reruns a job in %s', async (place) => {
    const failed = place === 'a dead-letter topic' ? await create() : undefined;
    const orders = await create(failed && { deadLetterTo: { topic: failed.name } });
    const { id, effects, fix } = await failOrder(orders);
    const line = `dead redrive ${orders.name} ${id} --from-step charge`;
    const answering = (answer: string) => ({
      ...onTerminal,
      isStdinTerminal: true,
      stdin: [answer],
    });

    const declined = await run(line, answering('n\n'));
    expect(declined.out).toMatch(
      /^job +step to forget.*\n\S+ +charge .*\n\S+ +ship .*\n\S+ +refund .*\n$/,
    );
    expect(declined.err).toContain(
      `Move 1 job to "${orders.name}" to rerun from step "charge"? [y/N]`,
    );
    expect(JSON.parse((await run(`${line} --dry-run -o json`)).out)).toMatchObject({
      moved: 1,
      forgottenSteps: [{ steps: [{ name: 'charge' }, { name: 'ship' }, { name: 'refund' }] }],
    });
    expect(await namesOf(orders, id)).toHaveLength(4);

    expect(await run(line, answering('y\n'))).toMatchObject({ code: 0 });
    await using _ = fix();
    await orders.waitFor(id);
    expect(effects).toEqual(['reserve', 'charge', 'refund', 'charge', 'ship']);
  });

  it('changes nothing after bad input, and needs no confirmation in a script', async () => {
    const orders = await create();
    const { id } = await failOrder(orders);
    for (const [rest, code, text] of [
      ['--from-step ship', 2, 'requires a topic and the IDs'],
      [`${id} --from-step ship --key a`, 2, 'Filters cannot be combined with IDs'],
      [`${id} --from-step `, 1, 'Invalid value for --from-step'],
      [`${id} --from-step ${'x'.repeat(2000)}`, 1, 'Invalid value for --from-step'],
      [`${id} --from-step shp`, 3, `Run \`rrmq show ${orders.name} ID\``],
      [`${id}99 --from-step ship`, 3, 'has no dead letter with ID'],
    ] as const)
      expect(await run(`dead redrive ${orders.name} ${rest}`)).toMatchObject({
        code,
        err: expect.stringContaining(text),
      });
    expect(await stats(orders)).toMatchObject({ dead: 1 });
    expect((await run(`dead redrive ${orders.name} ${id} --from-step ship`)).out).toBe('1\n');
    expect(await namesOf(orders, id)).toEqual(['reserve', 'charge']);
  });
});

describe('deadLetters.redrive() with fromStep', () => {
  it('reruns a dead letter and a job in a dead-letter topic together, or neither', async () => {
    const [orders, failed] = [await create(), await create()];
    const first = await failOrder(orders);
    await real.client.topics.update(orders.name, { deadLetterTo: { topic: failed.name } });
    const ids = [first.id, (await failOrder(orders)).id];
    const { deadLetters } = orders;
    await expect(deadLetters.redrive({ fromStep: 'ship' })).rejects.toThrow('requires ids');
    const { id: plain } = await orders.publish(1);
    for (const job of await orders.receive()) await job.reject('It has no steps.');
    for (const { redrive } of [
      { redrive: (all: string[]) => deadLetters.redrive({ ids: all, fromStep: 'ship' }) },
      {
        redrive: (all: string[]) =>
          real.client.jobs.redrive({ topic: orders.name, ids: all, fromStep: 'ship' }),
      },
    ])
      await expect(redrive([...ids, plain])).rejects.toMatchObject({ code: 'unknown-step' });
    const preview = await deadLetters.redrive({ ids, fromStep: 'ship', dryRun: true });
    expect(preview.forgottenSteps?.map(({ steps }) => steps.length)).toEqual([2, 2]);
    expect(await deadLetters.redrive({ ids, fromStep: 'ship' })).toEqual({
      moved: 2,
      remaining: 0,
    });
    for (const id of ids) expect(await namesOf(orders, id)).toEqual(['reserve', 'charge']);
  });
});

describe('the timeline of rrmq show', () => {
  it('lists each attempt, and the topic of steps with the same name', async () => {
    const failed = await create();
    const orders = await create({ deadLetterTo: { topic: failed.name } });
    const { id } = await failOrder(orders);
    await using _ = failed.consume((job) => job.step('ship', () => 'by hand'));
    await until('the ack', async () => (await stats(failed)).acked === 1);
    const { out } = await run(`show ${orders.name} ${id}`, onTerminal);
    expect(out).toMatch(
      new RegExp(
        String.raw`^ship +${orders.name} +run +failed \(caught\).*\n.*attempt 1 failed at .*Carrier 1 .*\n.*attempt 2 failed at .*Carrier 2 `,
        'm',
      ),
    );
    expect(out).toMatch(new RegExp(`^ship +${failed.name} +run +completed`, 'm'));
    const plain = (await run(`show ${orders.name} ${id}`)).out;
    expect(plain).toMatch(/^attempt ship\tattempt 2 failed at /m);
    expect(out + plain).not.toContain('\u001b');
  });

  it.each([
    ['added', 'the handler called this step where an earlier run had called other steps'],
    ['removed', 'the handler no longer called this step'],
    ['moved', 'the handler called this step later than an earlier run had'],
  ])('explains that a step was %s', async (difference, explanation) => {
    const topic = await create();
    const { id } = await topic.publish(1);
    const [delivery] = await topic.receive();
    const response = await fetch(`${real.url}/v1/topics/${topic.name}/steps`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({
        token: delivery?.token,
        steps: ['charge', 'ship'].map((name) => ({ name, kind: 'run', result: 1 })),
        differences: [{ name: 'ship', kind: 'run', difference }],
      }),
    });
    expect(response.status).toBe(200);
    const { out } = await run(`show ${topic.name} ${id}`, onTerminal);
    expect(out).toMatch(new RegExp(`^ship +run .*\\n +│ ${difference}: ${explanation}$`, 'm'));
    const plain = (await run(`show ${topic.name} ${id}`)).out;
    expect(plain.match(/^difference .*/gm)).toEqual([
      `difference ship\t${difference}: ${explanation}`,
    ]);
  });

  it('shows what a wait asks for, as text', async () => {
    const topic = await create();
    const { id } = await topic.publish(1);
    await using _ = topic.consume(
      (job) =>
        Promise.all([
          job.waitForSignal('refund', { description: { order: 12345678901234567891n } }),
          job.waitForSignal('mail', { description: 'Send \u001b[31mthis?\nYes' }),
        ]),
      { ...quiet, idleMs: 0 },
    );
    await until('the suspension', async () => (await topic.message(id)).state === 'waiting');
    const show = `show ${topic.name} ${id}`;
    const list = `peek ${topic.name} --state waiting`;
    for (const { out } of [
      await run(show),
      await run(show, onTerminal),
      await run(list, onTerminal),
    ]) {
      expect(out).toContain('{"order":12345678901234567891}');
      expect(out).toMatch(/Send .*this\?.*Yes/);
      expect(out).not.toContain('\u001b');
    }
  });

  it('shows the next retry, an invalid signal and a kept signal', async () => {
    const topic = await create();
    const issues = [{ message: 'The name is missing.' }];
    const schema = {
      '~standard': { version: 1, vendor: 'test', validate: () => ({ issues }) },
    } as const;
    const slowly = { backoff: { initialMs: 3_600_000, maxMs: 3_600_000 } };
    const { id } = await topic.publish(1);
    for (const name of ['approved', 'early']) await topic.signal(id, name, {});
    await using _ = topic.consume(
      (job) =>
        Promise.all([
          job.step('scan', () => Promise.reject(new Error('No scanner')), slowly),
          job.waitForSignal('approved', { schema }),
        ]),
      { ...quiet, idleMs: 0 },
    );
    await until('both attempts', async () => {
      const steps = await topic.steps(id);
      return steps.filter(({ attempts }) => attempts?.length === 1).length === 2;
    });
    const { out } = await run(`show ${topic.name} ${id}`, onTerminal);
    expect(out).toMatch(/^scan +run +retrying.*\n.*attempt 1 .*No scanner\n.*next attempt at 20/m);
    expect(out).toMatch(
      /^approved +signal +pending.*\n.*invalid signal at .*The name is missing.*\n.*waiting for signal/m,
    );
    expect(out).toMatch(/^early +signal +kept/m);
  });
});
