import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, it } from '@jest/globals';
import { Links } from '../src/cluster/links.ts';
import { listen } from '../src/cluster/server-process.ts';
import { Run } from '../src/run.ts';
import { poll } from '../src/waiting.ts';

it('links block traffic from an isolated node and deliver it when the partition heals', async () => {
  const run = new Run(tmpdir());
  const received: string[] = [];
  const server = createServer((socket) =>
    socket.on('data', (chunk) => received.push(String(chunk))),
  );
  const port = await listen(server);
  const links = new Links(run);
  const [first, target, last] = [
    await links.add('a', []),
    await links.add('b', [port]),
    await links.add('c', []),
  ];
  const proxyPortsOf = (args: string[]) =>
    JSON.parse(readFileSync(args.at(-1) ?? '', 'utf8')) as Record<number, number>;
  const dial = (args: string[]) => connect(proxyPortsOf(args)[port] ?? 0, '127.0.0.1');
  const waitFor = (count: number) => poll('bytes', () => received.length === count && received);
  expect(proxyPortsOf(target)).toEqual({});

  const [isolated, other] = [dial(first), dial(last)];
  isolated.write('1');
  await waitFor(1);
  links.isolate('a');
  isolated.write('2');
  other.write('3');
  expect(await waitFor(2)).toEqual(['1', '3']);
  links.heal();
  expect(await waitFor(3)).toEqual(['1', '3', '2']);

  isolated.destroy();
  other.destroy();
  await run.cleanUp();
  await once(server.close(), 'close');
});
