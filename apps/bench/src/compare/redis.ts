import { createClient, RESP_TYPES } from '@redis/client';
import { findFreePorts } from '../cluster/server-process.ts';
import { encodeBody, messagesOf } from '../load/messages.ts';
import type { ClientTarget, QueueClient } from '../load/queue-client.ts';
import type { Run } from '../run.ts';
import { poll } from '../waiting.ts';
import {
  findProgram,
  readVersion,
  startMembers,
  type System,
  TOPICS,
  waitForLeader,
} from './system.ts';

/** Number of commands in flight. The client pipelines commands that are issued in the same event loop iteration. */
const PUBLISHES = 2000;

/** Maximum number of messages per read. */
const READ_MESSAGES = 1000;
const BLOCK_MS = 100;

/** Starts a Redis primary and its replicas, all of which sync every write. The primary does not wait for its replicas. */
export async function startRedis(run: Run, replicas = 0): Promise<System> {
  const program = findProgram('redis-server');
  const ports = (await findFreePorts(1 + replicas)).map((each) => each.port);
  const [primaryPort = 0] = ports;
  const storing = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  const settings = ports.map((port, index) => {
    const name = `redis-${index}`;
    const where = ['--bind', '127.0.0.1', '--port', String(port), '--dir', name];
    const role =
      index === 0
        ? ['--repl-diskless-sync-delay', '0']
        : ['--replicaof', '127.0.0.1', String(primaryPort)];
    return { name, port, command: () => [program, ...where, ...storing, ...role] };
  });
  const members = await startMembers(run, run.folder('redis'), settings);
  const client = await connect(primaryPort);
  const countReplicas = async () => (await client.info('replication')).split('=online').length - 1;
  await poll('the Redis replicas', async () => (await countReplicas()) === replicas);
  for (const topic of [TOPICS.flow, TOPICS.jobs]) {
    await client.xGroupCreate(topic, topic, '0', { MKSTREAM: true });
  }
  await client.close();
  return {
    version: await readVersion(program),
    members: () => waitForLeader(members, async () => settings[0]?.name),
  };
}

/** Opens a client for a Redis stream. The consumer group has the same name as the stream. */
export async function openRedis(target: ClientTarget): Promise<QueueClient> {
  const { ports, topic } = target;
  const messages = messagesOf(target.messages);
  const client = await connect(ports[0] ?? 0);
  const publish = () => client.xAdd(topic, '*', { m: encodeBody(messages.next()) });
  return {
    bulk: { send: publish, messages: 1, calls: messages.fit(PUBLISHES) },
    publish,
    consume: async (handled, signal) => {
      const read = { COUNT: messages.fit(READ_MESSAGES), BLOCK: BLOCK_MS };
      const reader = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
      let acked: Promise<unknown> = Promise.resolve();
      while (!signal.aborted) {
        const streams: Streams = await reader.xReadGroup(
          topic,
          'consumer',
          { key: topic, id: '>' },
          read,
        );
        const entries = streams?.[0]?.messages ?? [];
        if (entries.length === 0) continue;
        for (const { message } of entries) messages.decode(message.m);
        handled(entries.length);
        await acked;
        acked = client.xAck(
          topic,
          topic,
          entries.map(({ id }) => id),
        );
      }
      await acked;
    },
    close: () => client.close(),
  };
}

/** The result of reading one stream, or `null` if the read timed out. */
type Streams = readonly { readonly messages: readonly StreamEntry[] }[] | null;

interface StreamEntry {
  readonly id: Buffer;
  readonly message: { readonly m: Buffer };
}

async function connect(port: number) {
  const client = createClient({ socket: { host: '127.0.0.1', port } });
  client.on('error', () => undefined); // The client reconnects automatically.
  await client.connect();
  return client;
}
