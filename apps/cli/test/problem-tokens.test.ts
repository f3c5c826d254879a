import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type ClusterProblem, connect } from '@rrmq/client';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

const ADMIN = 'the-admin-token-of-this-test';

describe('rrmq problems, while backups fail and tokens are required,', () => {
  const folder = new TempFolder();
  const location = folder.file('saved');
  const tokens: Record<string, string> = { admin: ADMIN, wrong: 'not-the-admin-token', none: '' };
  let real: RealNodes;

  beforeAll(async () => {
    writeFileSync(location, 'not a directory');
    writeFileSync(folder.file('admin.token'), ADMIN, { mode: 0o600 });
    const access = ['--admin-token-file', folder.file('admin.token'), '--require-tokens'];
    real = await RealNodes.start(1, [...access, '--backup-to', location]);
    await using admin = connect(real.url, { token: ADMIN, timeoutMs: PATIENCE_MS });
    for (const topic of ['orders', 'reports']) {
      await admin.topics.create(topic);
      await admin.topics.pause(topic);
      await admin.schedules.put(topic, { topic, at: new Date(0) });
    }
    for (const [name, scope] of [
      ['client', 'read:orders'],
      ['narrow', 'publish:other'],
      ['revoked', 'admin'],
    ] as const) {
      const { id, token } = await admin.tokens.create({ name, scopes: [scope] });
      tokens[name] = token;
      if (name === 'revoked') await admin.tokens.delete(id);
    }
    await until('the problems', async () => {
      const { problems } = await admin.problems();
      return problems.length >= 3 && problems.some(({ error }) => error?.includes(location));
    });
  });

  afterAll(async () => {
    await real[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  const run = (token: string, adminToken: string) =>
    real.run(['problems', '-o', 'json'], {
      env: { RRMQ_TOKEN: tokens[token] ?? '', RRMQ_ADMIN_TOKEN: tokens[adminToken] ?? '' },
    });

  it.each([
    ['none', 'admin', true, ['orders', 'reports']],
    ['revoked', 'admin', true, ['orders', 'reports']],
    ['client', 'admin', true, ['orders']],
    ['client', 'none', false, ['orders']],
    ['client', 'wrong', false, ['orders']],
    ['client', 'revoked', false, ['orders']],
    ['client', 'narrow', false, ['orders']],
  ])('works with the client token "%s" and the admin token "%s"', async (...row) => {
    const [token, adminToken, seesError, topics] = row;
    const { code, out } = await run(token, adminToken);
    expect(code).toBe(0);
    expect(out.includes(location)).toBe(seesError);
    const listed = (JSON.parse(out) as ClusterProblem[]).flatMap(({ topic }) => topic ?? []);
    expect(new Set(listed)).toEqual(new Set(topics));
  });

  it('fails if the node rejects both tokens', async () => {
    const { code, err } = await run('revoked', 'wrong');
    expect(code).not.toBe(0);
    expect(err).toContain('not recognized');
  });
});
