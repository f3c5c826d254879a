import { writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

let real: RealNodes;
let folder: string;

beforeAll(async () => {
  real = await RealNodes.start();
  folder = await mkdtemp(join(tmpdir(), 'rrmq-token-'));
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

describe('rrmq token', () => {
  it('creates working tokens, lists them without secrets, and revokes them', async () => {
    const url = real.url;
    const made = await rrmq(['token', 'create', 'app', 'publish:a*', '--ttl', '90d'], { url });
    expect(made).toMatchObject({ code: 0, err: '' });
    const token = made.out.trim();
    expect(token).toMatch(/^rrmq_[0-9a-f]+_[0-9a-f]+$/);
    await rrmq(['topic', 'create', 'apples', 'pears'], { url });
    const env = { RRMQ_TOKEN: token };
    expect((await rrmq(['publish', 'apples', 'x'], { url, env })).code).toBe(0);
    const forbidden = await rrmq(['publish', 'pears', 'x'], { url, env });
    expect(forbidden.code).toBe(1);
    expect(forbidden.err).toContain('lacks the "publish" scope for topic "pears"');
    const list = await rrmq(['token', 'ls'], { url });
    const [id = '', name, scopes] = list.out.trim().split('\t');
    expect([name, scopes]).toEqual(['app', 'publish:a*']);
    expect(list.out).not.toContain(token.split('_')[2]);
    expect((await rrmq(['token', 'rm', id], { url })).code).toBe(0);
    expect((await rrmq(['token', 'rm', id], { url })).code).toBe(3);
    expect((await rrmq(['publish', 'apples', 'x'], { url, env })).err).toContain('[unauthorized]');
  });

  it('turns required tokens on only for an authenticated admin, and off again', async () => {
    const url = real.url;
    const alone = await rrmq(['token', 'require', 'on'], { url });
    expect(alone.code).toBe(1);
    expect(alone.err).toContain('next: Create a token with `rrmq token create NAME admin`');
    const file = join(folder, 'operator.token');
    writeFileSync(file, (await rrmq(['token', 'create', 'me', 'admin'], { url })).out);
    const withKey = (...args: string[]) => rrmq([...args, '--token-file', file], { url });
    expect(await withKey('token', 'require', 'on')).toMatchObject({ code: 0, err: '' });
    expect((await rrmq(['topic', 'ls'], { url })).err).toContain('--token-file');
    expect((await withKey('topic', 'ls')).code).toBe(0);
    expect((await withKey('token', 'require', 'off')).code).toBe(0);
    expect((await rrmq(['topic', 'ls'], { url })).code).toBe(0);
  });

  it.each([
    [['create', 'x']],
    [['create', 'x', 'admin', '--ttl', '1y']],
    [['require', 'maybe']],
    [['rm']],
  ])('%j is a usage error', async (args) =>
    expect((await rrmq(['token', ...args], { url: real.url })).code).toBe(2),
  );
});
