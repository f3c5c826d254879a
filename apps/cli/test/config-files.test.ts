import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

const folder = mkdtempSync(join(tmpdir(), 'rrmq-config-files-'));
let real: RealNodes;

const ORDERS = 'topics:\n  orders: {deadLetterTo: {topic: emails}}\n...\n';
const EMAILS = '{"topics": {"emails": {}}}';
const ROUTES = 'subscriptions:\n  - {source: orders, topic: emails}\n...\n';
const DIGEST = 'schedules:\n  digest: {topic: emails, cron: "@yearly", message: {body: 1}}\n...\n';

/** Applies the texts as the files `1`, `2` and so on, and removes the folder from the errors. */
async function apply(texts: readonly string[], flags: readonly string[] = [], stdin = '') {
  const files = texts.flatMap((text, index) => {
    const path = join(folder, `${index + 1}`);
    writeFileSync(path, text);
    return ['-f', path];
  });
  const ran = await real.run(['apply', ...files, ...flags], { stdin: [stdin] });
  return { ...ran, err: ran.err.replaceAll(join(folder, '/'), '') };
}

const exported = async (): Promise<string> => (await real.run(['export'])).out;

beforeAll(async () => {
  real = await RealNodes.start();
  await apply([DIGEST, ROUTES, ORDERS, EMAILS]);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

describe('apply with several files', () => {
  it('prunes only what no file defines', async () => {
    await real.client.topics.create('old');
    expect(await apply([ORDERS, ROUTES, DIGEST], ['-f', '-', '--prune', '--yes'], EMAILS)).toEqual({
      code: 0,
      out: 'applied\tdelete\ttopic\told\t-\n',
      err: '',
    });
    expect(await exported()).toMatch(/emails: .*orders:.*source: orders.*digest:/s);
  });

  it('reads a file that is named twice once', async () => {
    expect(await apply([EMAILS], ['-f', join(folder, '1')])).toEqual({ code: 0, out: '', err: '' });
  });

  it.each([
    [
      'a topic in two files',
      [ORDERS, EMAILS, `\n${ORDERS}`],
      [],
      '3:3:3: Duplicate topic "orders". It is already defined at 1:2:3.',
    ],
    [
      'a subscription in two files',
      [ROUTES, ROUTES],
      [],
      '2:2:5: Duplicate subscription from "orders" to "emails". It is already defined at 1:2:5.',
    ],
    [
      'a schedule in two files',
      [DIGEST, DIGEST],
      [],
      '2:2:3: Duplicate schedule "digest". It is already defined at 1:2:3.',
    ],
    [
      'errors in two files',
      ['a: 1', EMAILS, 'b: 1'],
      [],
      /1:1:1: Unknown key "a".*\n3:1:1: Unknown key "b"/,
    ],
    [
      'a missing topic',
      [EMAILS, DIGEST.replace('emails', 'gone')],
      [],
      '2:2:12: The topic "gone" does not exist.',
    ],
    [
      'a truncated first file',
      ['topics:\n', EMAILS],
      ['--prune', '--yes'],
      '1:1:8: The file may be truncated.',
    ],
    ['an empty file', ['', EMAILS], ['--prune', '--yes'], '1:1:1: The file is empty.'],
    [
      'a missing file',
      [EMAILS],
      ['-f', join(folder, 'gone'), '--prune', '--yes'],
      'Cannot read file "gone"',
    ],
    ['standard input twice', [], ['-f', '-', '-f', '-'], 'Standard input can be read only once.'],
  ])('changes nothing after %s', async (_what, texts, flags, problem) => {
    const before = await exported();
    const { code, err } = await apply(texts, flags);
    expect(err).toMatch(problem);
    expect(code).not.toBe(0);
    expect(await exported()).toBe(before);
  });
});
