import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeEach(async () => {
  real = await RealNodes.start();
});

afterEach(() => real[Symbol.asyncDispose]());

async function run(script: string, stdin?: string): Promise<string> {
  let out = '';
  for (const command of script.split('; ')) {
    const ran = await real.run(command.split(' '), stdin === undefined ? {} : { stdin: [stdin] });
    expect({ command, ...ran }).toMatchObject({ code: 0 });
    out = ran.out;
  }
  return out;
}

/** Exports a topic's jobs, and then purges it. */
async function lose(topic: string): Promise<string> {
  const lines = await run(`peek ${topic} --state all --export -`);
  await run(`topic purge ${topic} --yes`);
  return lines;
}

async function receiveOne(topic: string) {
  const [job] = await real.client.topic(topic).receive({ max: 1, waitMs: 5_000 });
  if (job === undefined) throw new Error('The topic has no ready job.');
  return job;
}

it('keeps a retrying job first in its key, and the due times of other jobs', async () => {
  await run('topic create t; publish t --key k open deposit');
  await (await receiveOne('t')).nack({ delayMs: 600_000 });
  await run('publish t keyless');
  await (await receiveOne('t')).nack({ delayMs: 600_000 });
  await run('publish t --key k --delay 1h later');
  await run('publish t --messages', await lose('t'));
  expect(await real.bodies('t')).toEqual(['open', 'deposit']);
});

it('keeps the due time of a retrying job whose key has no order', async () => {
  const exceptions = { ordered: { concurrency: 1 }, slow: { rate: { limit: 9, periodMs: 1000 } } };
  await real.client.topics.create('t', { keys: { concurrency: 3, exceptions } });
  for (const key of ['ordered', 'slow', 'other']) {
    await run(`publish t --key ${key} ${key}`);
    await (await receiveOne('t')).nack({ delayMs: 600_000 });
  }
  const lines = await lose('t');
  const env = { RRMQ_TOKEN: (await run('token create narrow publish:t')).trim() };
  const published = await real.run(['publish', 't', '--messages'], { stdin: [lines], env });
  expect(published.code).toBe(0);
  expect(await real.bodies('t')).toEqual(['ordered']);
  expect((await real.client.topics.get('t')).stats.delayed).toBe(2);
});

it('exports completed jobs in the order in which they ran', async () => {
  await run('topic create t --retention 1d; topic create u; publish t --key k a b c');
  for (let left = 3; left > 0; left -= 1) await (await receiveOne('t')).ack();
  await run('publish u --messages', await run('peek t --state completed --export -'));
  await run('publish u --messages', await run('peek t --state completed -n 2 --export -'));
  expect(await real.bodies('u')).toEqual(['a', 'b', 'c', 'b', 'c']);
});

it('copies jobs to subscribers only in another topic', async () => {
  await run('topic create t; topic create u; topic create copies; publish t a');
  for (const source of ['t', 'u']) await real.client.topics.subscribe('copies', source);
  const lines = await lose('t');
  await run('publish t --messages', lines);
  expect([await real.bodies('t'), await real.bodies('copies')]).toEqual([['a'], []]);
  await run('publish u --messages', lines);
  expect(await real.bodies('copies')).toEqual(['a']);
});

it('deduplicates jobs against the topic, but not against each other', async () => {
  const debounce = 'publish t --dedup-id d --dedup-until started --on-duplicate replace';
  await run(`topic create t; ${debounce} v1`);
  await receiveOne('t');
  await run(`${debounce} v2`);
  const lines = await lose('t');
  await run('publish t --messages; publish t --messages', lines);
  expect(await real.bodies('t')).toEqual(['v1', 'v2']);
  await run(`${debounce} v3`);
  expect(await real.bodies('t')).toEqual(['v1', 'v3']);

  await lose('t');
  await run('publish t --messages', `${lines.split('\n')[0]}\n`);
  await run('publish t --messages --skip 1', lines);
  expect(await real.bodies('t')).toEqual(['v1', 'v2']);
});

async function park(): Promise<string> {
  await run('topic create failed');
  await real.client.topics.create('emails', { deadLetterTo: { topic: 'failed' } });
  await run('publish emails a');
  await (await receiveOne('emails')).reject('The provider is down.');
  return lose('failed');
}

const readOrigin = (line: string): unknown => (JSON.parse(line) as { origin?: unknown }).origin;

it('restores the origin of a parked job, unless the job returns there', async () => {
  const lines = await park();
  await run('publish failed --messages', lines);
  expect(readOrigin(await run('peek failed --export -'))).toEqual(readOrigin(lines));
  await run('move start failed');
  await until('the job returns', async () => (await real.bodies('emails')).length === 1);
  await lose('emails');
  await run('publish emails --messages', lines);
  expect(readOrigin(await run('peek emails --export -'))).toBeUndefined();
});

it('restores an origin only for a token that may publish there', async () => {
  const lines = await park();
  const narrow = (await run('token create narrow publish:failed')).trim();
  const wide = (await run('token create wide publish:failed publish:emails')).trim();
  const publish = (token: string) =>
    real.run(['publish', 'failed', '--messages'], { stdin: [lines], env: { RRMQ_TOKEN: token } });
  expect((await publish(narrow)).err).toContain('"publish" scope for topic "emails"');
  const { origin } = JSON.parse(lines) as { origin: unknown };
  const uploaded = await fetch(`${real.url}/v1/topics/failed/messages`, {
    method: 'POST',
    headers: { authorization: `Bearer ${narrow}`, 'content-type': 'application/x-ndjson' },
    body: `${JSON.stringify({ body: 1, recovered: { origin } })}\n`,
  });
  expect(uploaded.status).toBe(403);
  expect(await publish(wide)).toMatchObject({ code: 0 });
});
