import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { LocalClients } from '../src/access/local-client.ts';
import { type NodeUnderTest, startNode } from './support/node-under-test.ts';

/** A separate process that prints the status of its request. */
const ASK = `
  const { get } = require('node:http');
  get(process.argv[1], { agent: false }, ({ statusCode }) => {
    console.log(statusCode);
    process.exit();
  });
`;

/** A process that forwards a request, like a proxy that adds no headers. */
const PASS_ON = `
  const { createServer, get } = require('node:http');
  const server = createServer((request, response) => {
    get(process.argv[1], { agent: false }, (answer) => answer.pipe(response.writeHead(answer.statusCode)));
  });
  server.listen(0, '127.0.0.1', () => {
    get({ port: server.address().port }, ({ statusCode }) => {
      console.log(statusCode);
      process.exit();
    });
  });
`;

async function statusOf(program: string, node: NodeUnderTest): Promise<string> {
  const url = `http://127.0.0.1:${node.port}/v1/tokens`;
  const child = spawn(process.execPath, ['-e', program, url], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [text] = (await once(child.stdout, 'data')) as [Buffer];
  return text.toString().trim();
}

// Other systems do not reveal which process owns a connection.
(process.platform === 'linux' ? describe : describe.skip)('Without an admin token', () => {
  it('a local program is an operator, but a client behind a local proxy is not', async () => {
    await using node = await startNode();
    expect(await statusOf(ASK, node)).toBe('200');
    expect(await statusOf(PASS_ON, node)).toBe('403');
  });
});

describe('Without an admin token, admin access', () => {
  it.each([
    ['127.0.0.1:7001', 200],
    ['localhost:7001', 200],
    ['[::1]:7001', 200],
    ['192.0.2.7', 200],
    ['queue.example.com:7001', 403],
    ['127.0.0.1.example.com', 403],
  ])('is denied for foreign host names: %s gets %i', async (host, status) => {
    await using node = await startNode();
    expect(await node.call('GET', '/v1/tokens', undefined, { host })).toMatchObject({ status });
  });

  it.each([
    ['127.0.0.1', '127.0.0.1', 'not known yet'],
    ['127.3.2.1', '127.0.0.1', 'not known yet'],
    ['::1', '::1', 'not known yet'],
    ['::ffff:127.0.0.1', '::ffff:127.0.0.1', 'not known yet'],
    ['10.0.0.9', '10.0.0.9', 'not known yet'],
    ['10.0.0.8', '10.0.0.9', 'remote'],
    ['::ffff:10.0.0.8', '::ffff:10.0.0.9', 'remote'],
    ['fe80::1', 'fe80::2', 'remote'],
    [undefined, undefined, 'remote'],
  ])(
    'is limited to the same machine: a client at %s connecting to %s is %s',
    (remoteAddress, localAddress, who) => {
      const asked = Object.assign(new IncomingMessage(new Socket()), { headers: {} });
      Object.defineProperty(asked.socket, 'remoteAddress', { value: remoteAddress });
      Object.defineProperty(asked.socket, 'localAddress', { value: localAddress });
      expect(new LocalClients().originOf(asked) ?? 'not known yet').toBe(who);
    },
  );
});
