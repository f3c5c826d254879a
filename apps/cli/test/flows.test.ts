import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

const BIG = '12345678901234567890';
const env = { NO_COLOR: '1', PATH: process.env['PATH'] ?? '' };

let real: RealNodes;
let topic: string;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
});

beforeEach(async () => {
  topic = `t${++count}`;
  await real.client.topics.create(topic, { maxFailures: 1 });
});

afterAll(() => real[Symbol.asyncDispose]());

const run = (...args: string[]) => real.run(args, { env });

/** Publishes a flow from standard input. `"T"` stands for the test's topic. */
const publish = (text: string, ...flags: string[]) =>
  real.run(['flow', 'publish', ...flags], { stdin: [text.replaceAll('"T"', `"${topic}"`)] });

const work = (script: string) =>
  run('work', topic, '--until-empty', '--result', '--', 'sh', '-c', script);

const FIRST = `{ "name": "first", "topic": "T", "body": { "n": ${BIG} } }`;
const LAST = '{ "name": "last", "topic": "T", "bodyBase64": "AA==", "after": ["first"] }';

const publishPair = async () => (await publish(`[${FIRST}, ${LAST}]`)).out.trim();

it('rrmq flow cancel --dry-run counts the steps and keeps them', async () => {
  const id = await publishPair();
  expect(await run('flow', 'cancel', id, '--dry-run', '--yes')).toMatchObject({
    code: 0,
    out: '2\n',
  });
  expect((await run('flow', 'cancel', id, '--yes')).out).toBe('2\n');
});

describe('rrmq flow publish', () => {
  it.each([
    ['an array', `[${FIRST},\n${LAST}]`],
    ['a request body', `\uFEFF{\r\n"messages": [${FIRST}, ${LAST}], "retentionMs": 5000}`],
    ['one step per line', `${FIRST}\r\n\r\n${LAST}\r\n`],
  ])('reads %s', async (_title, text) => {
    expect((await publish(text)).out).toMatch(/^flow-\d+\n$/);
    expect((await run('peek', topic)).out).toBe(`{"n":${BIG}}\n`);
    expect((await run('peek', topic, '--state', 'waiting')).out).toBe('\0\n');
  });

  it.each([
    [' ', 2, 'Standard input is empty'],
    [`[${FIRST},\n]`, 2, "not valid JSON: Unexpected token ']'."],
    [
      `${FIRST}\n{name: 1}`,
      2,
      'Line 2 of standard input is not valid JSON: Expected property name',
    ],
    [`[${FIRST}, ${LAST.replace('after', 'needs')}]`, 2, /Step 2 .*needs/],
    [`[${FIRST}, ${LAST.replace('["first"]', '"first"')}]`, 2, /Step 2 .*after must be an array/],
    [FIRST.replace('"T"', '""'), 2, /Step 1 .*: topic must not be empty/],
    [`[${LAST}]`, 1, '"first"'],
    [LAST.replace('first', 'last'), 1, /cycle.*\nnext: .*"last" after "last"/],
    [FIRST.replace('"T"', '"typo"'), 3, '`rrmq topic create typo`'],
  ])('refuses %s', async (text, code, problem) => {
    expect(await publish(text)).toMatchObject({ code, err: expect.stringMatching(problem) });
    expect((await real.client.topics.get(topic)).stats.published).toBe(0);
  });

  it('publishes once per --idempotency-key', async () => {
    const first = await publish(FIRST, '--idempotency-key', 'k');
    expect(await publish(FIRST, '--idempotency-key', 'k')).toEqual({ ...first, code: 0 });
  });
});

describe('a flow', () => {
  it('passes exact results from step to step', async () => {
    const id = await publishPair();
    await work('if [ $RRMQ_STEP = first ]; then cat; else cat "$RRMQ_RESULTS_FILE"; fi');
    expect(await run('flow', 'wait', id)).toEqual({
      code: 0,
      out: `{"first":{"n":${BIG}}}\n`,
      err: '',
    });
    expect((await run('flow', 'show', id, 'first')).out).toContain(`result\t{"n":${BIG}}\n`);
    expect((await run('flow', 'ls', '--state', 'completed')).out).toBe(`${id}\n`);
  });

  it('fails with the step that caused the failure', async () => {
    const id = await publishPair();
    await work('seq 1500000');
    const { code, err } = await run('flow', 'wait', id);
    expect(code).toBe(1);
    expect(err).toMatch(
      /Step "first" of flow-\d+ failed: The result exceeds.*\n.*rrmq dead redrive/,
    );
    const { out } = await real.run(['flow', 'show', id], { env, isTerminal: true });
    expect(out).toMatch(
      /0 of 2 completed, 2 failed\..*\nlast .* dead +first\n {2}│ Dependency "first"/s,
    );
  });

  it('is completed by the shell, and canceled after confirmation', async () => {
    const id = await publishPair();
    expect((await run('__complete', '--', 'flow', 'cancel', id)).out).toBe(
      `${id}\tlast, running\n`,
    );
    expect((await run('flow', 'cancel', id)).err).toContain(`Cancel 2 steps of ${id}?`);
    expect((await run('flow', 'wait', id, '--wait-timeout', '1ms')).code).toBe(5);
    expect((await run('flow', 'cancel', id, '--yes')).out).toBe('2\n');
    expect((await run('flow', 'show', id)).out).toMatch(/^first\t.*\tremoved\t-\nlast\t/);
  });

  it('that does not exist gives exit code 3', async () => {
    const { code, err } = await run('flow', 'show', 'flow-999');
    expect([code, err]).toEqual([3, expect.stringContaining('rrmq flow ls')]);
  });
});

it.each(['wait jobs 1-1', 'flow wait flow-1'])(
  '%s exits if the cluster is unreachable from the start',
  async (command) => {
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const ran = await rrmq([...command.split(' '), '--timeout', '200ms'], { url }).finally(() =>
      server.close(),
    );
    expect(ran.code).toBe(5);
  },
);
