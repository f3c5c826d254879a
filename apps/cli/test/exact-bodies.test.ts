import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type StoredMessage, connect } from '@rrmq/client';
import { RealNodes } from './support/real-nodes.ts';

/** JSON that `JSON.parse` and `JSON.stringify` would change in every possible way. */
const ODD = `{"id": 1234567890123456789,"2":1.0,"1":[-0,1E400],"id":"\\u00e9\\/\u200f"}`;
const PRETTY = '\n{\r\n\t"id": 1234567890123456789\r\n}\n';
const LARGE = `{"n":1.0,"text":"${'x'.repeat(5000)}"}`;

let real: RealNodes;
let raw: RrmqClient;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
  raw = connect(real.url, { rawJson: true, timeoutMs: 60_000 });
});

afterAll(async () => {
  await raw.close();
  await real[Symbol.asyncDispose]();
});

async function newTopic(...bodies: string[]): Promise<string> {
  const name = `t${++count}`;
  await raw.topics.create(name);
  for (const body of bodies) await real.run(['publish', name, body]);
  return name;
}

async function messagesOf(topic: string): Promise<StoredMessage[]> {
  const found: StoredMessage[] = [];
  for await (const message of raw.topic(topic).peek({ state: 'all' })) found.push(message);
  return found;
}

const outputOf = async (...args: string[]): Promise<string> => (await real.run(args)).out;

async function importLines(lines: string, ...flags: string[]) {
  const topic = await newTopic();
  const ran = await real.run(['publish', topic, '--messages', ...flags], { stdin: [lines] });
  return { ...ran, topic, messages: await messagesOf(topic) };
}

describe('a JSON body', () => {
  it.each([['peek'], ['consume'], ['pop']])('is printed byte for byte by %s', async (command) => {
    const topic = await newTopic(ODD, PRETTY, LARGE, '"quoted"');
    const expected = `${ODD}\n${PRETTY}\n${LARGE}\n"quoted"\n`;
    expect(await outputOf(command, topic, '-n', '4')).toBe(expected);
  });

  it.each(
    ['peek', 'consume', 'pop', 'receive'].flatMap((command) => [
      [command, 'json'],
      [command, 'jsonl'],
    ]),
  )('is embedded unchanged by %s -o %s', async (command, format) => {
    const out = await outputOf(command, await newTopic(ODD), '-n', '1', '-o', format);
    expect(out).toContain(ODD);
    expect(JSON.parse(out)).toBeInstanceOf(Object);
  });

  it('reaches a handler of work byte for byte', async () => {
    const topic = await newTopic(ODD, PRETTY, '"quoted"');
    const handler = [process.execPath, '-p', 'fs.readFileSync(0, "hex")'];
    const { out } = await real.run(['work', topic, '-c', '1', '--until-empty', '--', ...handler]);
    const inputs = out.split('\n', 3).map((hex) => Buffer.from(hex, 'hex').toString());
    expect(inputs).toEqual([ODD, PRETTY, '"quoted"']);
  });

  it('stays valid JSON on one line in the rows of receive', async () => {
    const out = await outputOf('receive', await newTopic(PRETTY));
    expect(out.split('\t')[2]).toBe('{"id": 1234567890123456789}\n');
  });

  it('is kept by change, by the dead-letter commands and by schedules', async () => {
    const topic = await newTopic('old');
    const [{ id } = { id: '' }] = await messagesOf(topic);
    await real.run(['change', topic, id, ODD]);
    await real.run(['change', topic, id, '--priority', '9']);
    await (await raw.topic(topic).receive())[0]?.reject();
    expect(await outputOf('dead', 'ls', topic)).toBe(`${ODD}\n`);
    expect(await outputOf('dead', 'show', topic, id, '-o', 'json')).toContain(ODD);
    const put = ['schedule', 'put', 's', topic, ODD, '--every', '1w'];
    for (const args of [put, ...['show', 'pause', 'resume'].map((verb) => ['schedule', verb, 's'])])
      expect(await outputOf(...args, '-o', 'jsonl')).toContain(ODD);
    await real.run(['schedule', 'run', 's']);
    expect(await outputOf('peek', topic)).toBe(`${ODD}\n`);
  });

  it('has its control characters escaped on a terminal', async () => {
    const args = ['peek', await newTopic('["\u009b2J\u202e"]'), '-o', 'jsonl'];
    const { out } = await real.run(args, { isTerminal: true });
    expect(out).toContain(String.raw`"body":["\u009b2J\u202e"]`);
  });
});

describe('an export followed by an import', () => {
  const kept = ({
    body,
    contentType,
    key,
    priority,
    attributes,
    dedupId,
    state,
  }: StoredMessage) => ({ body, contentType, key, priority, attributes, dedupId, state });

  it.each([
    ['the CLI', (topic: string) => outputOf('peek', topic, '--state', 'all', '--export', '-')],
    [
      'the HTTP API',
      async (topic: string) =>
        (await fetch(`${real.url}/v1/topics/${topic}/export?state=all`)).text(),
    ],
  ])('from %s keeps every body and its metadata', async (_source, exportOf) => {
    const topic = await newTopic(ODD, PRETTY, LARGE, '', 'line\nbreak');
    const fields = { key: 'a\nb', priority: 0, dedupId: 'd', attributes: { Body: 'é' } };
    await raw
      .topic(topic)
      .publishMany([
        { body: Buffer.from([0, 255, 10]), contentType: 'image/png', ...fields },
        { body: Buffer.alloc(0) },
        { body: null },
        { body: 1, delayMs: 3_600_000, ttlMs: 7_200_000 },
      ]);
    const before = await messagesOf(topic);
    const { messages, code, err } = await importLines(await exportOf(topic));
    expect({ code, err }).toEqual({ code: 0, err: '' });
    expect(messages.map(kept)).toEqual(before.map(kept));
    const [original, copy] = [before.at(-1), messages.at(-1)];
    expect(copy?.until).toBe(original?.until);
    const driftMs = Date.parse(copy?.expiresAt ?? '') - Date.parse(original?.expiresAt ?? '');
    expect(Math.abs(driftMs)).toBeLessThan(60_000);
  });

  it('accepts a JSON body that only fits the request limit without base64', async () => {
    const body = `"${'x'.repeat(7 * 1024 * 1024)}"`;
    const { messages } = await importLines(`{"body":${body}}`);
    expect(messages[0]?.body === body).toBe(true);
  });

  it('prefers a body that was edited after the export', async () => {
    const out = await outputOf('peek', await newTopic(PRETTY), '-o', 'jsonl');
    const { err, messages } = await importLines(out.replace('6789}', '6788}'));
    expect(err).toContain('so "body" is published');
    expect(messages[0]?.body).toBe('{"id": 1234567890123456788}');
  });

  it('lets options override the delivery and expiry times', async () => {
    const times = '"until":"2099-01-01T00:00:00Z","expiresAt":"2020-01-01T00:00:00Z"';
    const line = `{"body":1,"state":"delayed",${times}}`;
    const { messages } = await importLines(line, '--delay', '0s', '--ttl', '1w');
    expect(messages).toMatchObject([{ state: 'ready' }]);
  });

  it('keeps a delayed job that would expire before it is due', async () => {
    const inHours = (hours: number) => new Date(Date.now() + hours * 3_600_000).toISOString();
    const line = { body: 1, state: 'delayed', until: inHours(2), expiresAt: inHours(1) };
    const { err, messages } = await importLines(JSON.stringify(line));
    expect(err).toContain('would expire before it is due');
    expect(messages).toMatchObject([{ state: 'delayed' }]);
  });

  it('does not deliver an expired message, but revives a dead letter', async () => {
    const line = (state: string) =>
      `{"body":"${state}","state":"${state}","expiresAt":"2020-01-01T00:00:00Z"}\n`;
    const { err, messages } = await importLines(line('dead') + line('ready'));
    expect(err).toContain('warning: Line 2 of standard input has already expired.');
    expect(messages.map(({ expiresAt }) => expiresAt !== undefined)).toEqual([false, true]);
  });

  it('rejects a misspelled option instead of dropping it', async () => {
    const { code, err, messages } = await importLines('{"body":1,"delay":3600000}');
    expect(err).toContain('no option "delay". Did you mean "delayMs"');
    expect([code === 0, messages]).toEqual([false, []]);
  });

  it('reports messages that were skipped as duplicates', async () => {
    const { err, messages } = await importLines('{"body":1,"dedupId":"d"}\n'.repeat(3));
    expect(err).toContain('warning: Skipped 2 jobs');
    expect(messages).toHaveLength(1);
  });

  it.each([
    ['{"bodyBase64":"not base64!"}', 'has invalid base64'],
    ['{"bodyBase64":"AP8=AP8="}', 'has invalid base64'],
    ['{"body":1,"expiresAt":"01/02/2030"}', 'has an invalid time in "expiresAt"'],
    ['"text"', 'must be an object'],
  ])('rejects the line %s', async (line, why) => {
    expect(await importLines(line)).toMatchObject({
      code: 1,
      err: expect.stringContaining(`Line 1 of standard input ${why}`),
      messages: [],
    });
  });
});
