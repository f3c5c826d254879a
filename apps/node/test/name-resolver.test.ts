import { readFile } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { NameResolver } from '../src/network/name-resolver.ts';
import { TestNames, canNameNodes } from './support/test-names.ts';

(canNameNodes() ? describe : describe.skip)('host names', () => {
  const before = process.env;
  let server: TestNames;

  beforeEach(() => {
    server = new TestNames();
    process.env = { ...before, ...server.env };
  });

  afterEach(() => {
    process.env = before;
    server[Symbol.dispose]();
  });

  it('whose lookups hang do not block other lookups or file I/O', async () => {
    using names = new NameResolver();
    server.set('node-1.test', '127.0.0.1');
    for (let id = 2; id <= 9; id += 1) {
      server.set(`node-${id}.test`, 'silent');
      // Repeat the lookup, as reconnecting to an unreachable peer does.
      for (let tries = 0; tries < 10; tries += 1) {
        names.lookup(`node-${id}.test`, {}, () => undefined);
      }
    }
    expect(await names.addressOf('node-1.test')).toBe('127.0.0.1');
    expect(await readFile(import.meta.filename, 'utf8')).toContain('silent');
  });

  it('keep their last address until a lookup returns a different one', async () => {
    using names = new NameResolver({ freshMs: 0 });
    const found = (address: string): Promise<true> =>
      until(address, async () => (await names.addressOf('node-1.test')) === address);
    server.set('node-1.test', '127.0.0.1');
    await found('127.0.0.1');
    server.set('node-1.test', '127.0.0.2');
    await found('127.0.0.2');
    server.set('node-1.test', undefined);
    server.set('node-2.test', '127.0.0.3');
    // Look up another name to be sure that the failed lookup has finished.
    await names.addressOf('node-1.test');
    await names.addressOf('node-2.test');
    expect(await names.addressOf('node-1.test')).toBe('127.0.0.2');
  });

  it('never get a former address from an uncached lookup', async () => {
    using names = new NameResolver();
    for (const address of ['127.0.0.2', '127.0.0.3', undefined]) {
      server.set('hook.test', address);
      const found = await new Promise((resolve) => {
        names.lookupUncached('hook.test', {}, (error, each) => resolve(error ? undefined : each));
      });
      expect(found).toBe(address);
    }
    expect(await names.addressOf('hook.test')).toBe('127.0.0.3');
  });

  it('that do not resolve fail with the same error as dns.lookup', async () => {
    using names = new NameResolver();
    await expect(names.addressOf('nobody.test')).rejects.toMatchObject({
      code: 'EAI_AGAIN',
      errno: expect.any(Number),
      message: 'getaddrinfo EAI_AGAIN nobody.test',
    });
  });
});
