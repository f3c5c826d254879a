import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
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

  it('creates a token that shows the metrics, but no job', async () => {
    const token = (await real.run(['token', 'create', 'prometheus', 'metrics'])).out.trim();
    await real.run(['topic', 'create', 'counted']);
    const headers = { authorization: `Bearer ${token}` };
    expect(await (await fetch(`${real.url}/metrics`, { headers })).text()).toContain('"counted"');
    const peeked = await real.run(['peek', 'counted'], { env: { RRMQ_TOKEN: token } });
    expect(peeked.err).toContain('[forbidden]');
  });

  it('creates a token that controls single jobs and schedules, but not their topic', async () => {
    const create = ['token', 'create', 'web', 'control:reports', 'publish:reports'];
    const env = { RRMQ_TOKEN: (await real.run(create)).out.trim() };
    expect(env.RRMQ_TOKEN).toMatch(/^rrmq_/);
    const run = (line: string) => real.run(line.split(' '), { env });
    await real.run(['topic', 'create', 'reports']);
    const id = 'dedup:may';
    for (const line of [
      'publish reports may --delay 1h --dedup-id may',
      `jobs run-now reports ${id} --state scheduled --yes`,
      `jobs reject reports ${id}`,
      `dead redrive reports ${id}`,
      `cancel reports ${id}`,
      'schedule put monthly reports may --every 1h',
      'schedule pause monthly',
      'schedule delete monthly',
    ]) {
      const { code, err } = await run(line);
      expect({ line, code, err }).toEqual({ line, code: 0, err: expect.any(String) });
    }
    for (const line of [
      'dead redrive reports',
      'topic purge reports --yes',
      'topic delete reports --yes',
    ])
      expect([line, (await run(line)).err]).toEqual([
        line,
        expect.stringContaining('lacks the "manage" scope'),
      ]);
  });

  it('uses the admin token for every request if there is no other token', async () => {
    const token = (await real.run(['token', 'create', 'narrow', 'publish:x'])).out.trim();
    const ran = await real.run(['topic', 'create', 'y'], { env: { RRMQ_ADMIN_TOKEN: token } });
    expect(ran.err).toContain('[forbidden]');
  });

  it.each([
    [['create', 'x']],
    [['create', 'x', 'admin', '--ttl', '1y']],
    [['require', 'on']],
    [['rm']],
  ])('%j is a usage error', async (args) =>
    expect((await rrmq(['token', ...args], { url: real.url })).code).toBe(2),
  );
});
