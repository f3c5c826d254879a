import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { TestNames, canNameNodes } from '../support/test-names.ts';

/**
 * Runs clients in sequence, each with a first URL whose DNS lookup hangs. Pending lookups keep the process alive, so it
 * kills itself.
 */
const CLIENTS = `
import { connect } from '@rrmq/client';
for (let id = 0; id < 4; id += 1) {
  const client = connect(process.env.URLS);
  await client.topics.create('of-client-' + id);
  await client.close();
}
process.stdout.write('served', () => process.kill(process.pid, 'SIGKILL'));
`;

(canNameNodes() ? describe : describe.skip)('a cluster addressed by host names', () => {
  it('keeps serving when two of five DNS lookups hang, and its nodes still shut down in time', async () => {
    using folder = new TempFolder();
    using names = new TestNames();
    const ports = await freePorts(10);
    const addresses = Array.from({ length: 5 }, (_, index) => ({
      ip: `node-${index}.test`,
      port: ports[2 * index],
      internal_port: ports[2 * index + 1],
    }));
    // The names that hang are looked up first.
    addresses.forEach(({ ip }, index) => names.set(ip, index < 2 ? 'silent' : '127.0.0.1'));
    const config = folder.file('config.json');
    writeFileSync(config, JSON.stringify({ addresses }));
    const start = (index: number): Program => {
      const args = [config, `${index}`, '--data-dir', folder.file(`${index}`)];
      return new Program(args, { cwd: folder.path, env: { ...names.env } });
    };
    await using third = start(2);
    await using fourth = start(3);
    await using fifth = start(4);

    for (const { port } of addresses.slice(2)) {
      await until(`an answer of the leader through port ${port}`, async () => {
        const url = `http://127.0.0.1:${port}/v1/topics/t`;
        const answer = await fetch(url, { method: 'PUT' }).catch(() => undefined);
        return answer?.ok === true;
      });
    }

    const urls = [0, 2].map((index) => `http://node-${index}.test:${addresses[index]?.port}`);
    const clients = spawn(process.execPath, ['--input-type=module', '--eval', CLIENTS], {
      cwd: fileURLToPath(new URL('../..', import.meta.url)),
      env: { ...process.env, ...names.env, URLS: urls.join(',') },
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: PATIENCE_MS,
      killSignal: 'SIGKILL',
    });
    expect(await text(clients.stdout)).toBe('served');

    const nodes = [third, fourth, fifth];
    for (const node of nodes) node.signal('SIGTERM');
    for (const node of nodes) {
      const exit = await until('the end of a node that still looks names up', () => node.exit);
      expect(exit).toEqual({ code: 0, signal: null });
    }
  });
});
