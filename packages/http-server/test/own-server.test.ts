import { expect, it } from '@jest/globals';
import { createHttpServer } from '@rrmq/http-server';
import { MemoryStoreHost, QueueMachine, serveQueue } from '@rrmq/queue';
import * as raft from '@rrmq/raft';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { pino } from 'pino';

/** Assembles a server as the README does, from supported exports only. */
async function startServer(directory: string) {
  const [id, random, network] = [raft.nodeId(1), new raft.NodeRandom(), new raft.NodeNetwork()];
  const [disk, clock, timers] = [new raft.NodeDisk(), new raft.NodeClock(), new raft.NodeTimers()];
  const address = { ip: '127.0.0.1', port: 1, internalPort: 1 };
  const members = [{ id, address }];
  const machine = new QueueMachine({ host: new MemoryStoreHost() });
  const node = await raft.RaftNode.open({
    directory,
    create: { nodeId: id, clusterId: raft.newInstanceId(random), members, storedWins: true },
    address,
    machine,
    auth: new raft.NodePeerAuth(undefined),
    ports: { disk, network, clock, timers, random },
    ballastBytes: 0,
    onEvent: () => undefined,
    onFailure: (error) => {
      throw error;
    },
  });
  const served = serveQueue(node, machine);
  const http = createHttpServer({
    group: served.group,
    admin: node.admin,
    queue: machine,
    node: { version: 'test', ...node.identity },
    log: pino({ level: 'silent' }),
  });
  const { port } = await http.external.listen(0, '127.0.0.1');
  await until('a ready server', () => served.group.status().ready);
  return {
    async call(method: string, path: string, body: object): Promise<unknown> {
      const headers = { 'content-type': 'application/json' };
      const request = { method, headers, body: JSON.stringify(body) };
      return (await fetch(`http://127.0.0.1:${port}/v1${path}`, request)).json();
    },
    async [Symbol.asyncDispose]() {
      await http.stop();
      served.stop();
      await node.stop();
      network.close();
    },
  };
}

it('delivers scheduled and delayed jobs from a server that an application has assembled', async () => {
  using folder = new TempFolder();
  await using server = await startServer(folder.path);
  await server.call('PUT', '/topics/orders', {});
  const schedule = { topic: 'orders', everyMs: 1000, message: { body: 'hello' } };
  await server.call('PUT', '/schedules/greeting', schedule);
  expect(await server.call('POST', '/topics/orders/receive', { waitMs: 10_000 })).toMatchObject({
    messages: [{ body: 'hello' }],
  });
  await server.call('DELETE', '/schedules/greeting', {});
  await server.call('PUT', '/topics/reminders', { delayMs: 100 });
  await server.call('POST', '/topics/reminders/messages', { messages: [{ body: 'later' }] });
  expect(await server.call('POST', '/topics/reminders/receive', { waitMs: 10_000 })).toMatchObject({
    messages: [{ body: 'later' }],
  });
});
