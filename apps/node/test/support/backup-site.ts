import { randomBytes } from 'node:crypto';
import { expect } from '@jest/globals';
import { connect } from '@rrmq/client';
import type { Exchange, TestProxy } from '@rrmq/test-support/test-proxy';
import { rrmq } from './rrmq.ts';

type Env = Readonly<Record<string, string>>;

export interface Listed {
  readonly file: string;
  readonly history: string | null;
  readonly createdAt: string;
  readonly bytes: number;
}

export async function listBackups(location: string, env: Env = {}): Promise<Listed[]> {
  const listed = await rrmq([], ['backup', 'list', location, '-o', 'json'], env);
  expect(listed).toMatchObject({ code: 0 });
  return JSON.parse(listed.stdout) as Listed[];
}

export async function verifyAll(backups: readonly Listed[], env: Env = {}): Promise<void> {
  expect(backups).not.toEqual([]);
  for (const { file } of backups) {
    expect(await rrmq([], ['backup', 'verify', file], env)).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('not checked'),
    });
  }
}

/** Publishes 20 jobs to the topic `large`, which are enough for an upload of two parts. */
export async function publishLargeJobs(urls: readonly string[]): Promise<void> {
  await using client = connect(urls);
  await client.topics.create('large');
  for (let count = 0; count < 20; count++)
    await client.topic('large').publish(randomBytes(500_000));
}

/** Resolves to the next request that matches, without responding to it. Other requests pass. */
export const holdRequest = (proxy: TestProxy, pattern: RegExp): Promise<Exchange> =>
  new Promise((resolve) => {
    proxy.intercept = async (exchange) => {
      if (!pattern.test(`${exchange.method} ${exchange.path}`))
        return exchange.respond(await exchange.forward());
      proxy.intercept = undefined;
      return resolve(exchange);
    };
  });
