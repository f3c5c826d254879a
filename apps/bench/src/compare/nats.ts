import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AckPolicy, jetstream, jetstreamManager, StorageType } from '@nats-io/jetstream';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { findFreePorts } from '../cluster/server-process.ts';
import { encodeBody, messagesOf } from '../load/messages.ts';
import type { ClientTarget, QueueClient } from '../load/queue-client.ts';
import type { Run } from '../run.ts';
import { untilAborted } from '../waiting.ts';
import {
  findProgram,
  MEMBERS,
  readVersion,
  startMembers,
  type System,
  TOPICS,
  waitForLeader,
  retryUntilReady,
} from './system.ts';

/** Maximum number of unacked messages per consumer. The default of 1,000 would be the bottleneck. */
const ACKS_PENDING_MAX = 100_000;

/** Number of publishes in flight. A higher value does not speed up a stream with three replicas. */
const PUBLISHES = 2000;

/** Number of messages that the client prefetches. */
const PREFETCH = 5000;

/** Starts JetStream with file-backed streams and three replicas. By default, it syncs to disk every two minutes. */
export async function startNats(run: Run): Promise<System> {
  const program = findProgram('nats-server');
  const directory = run.folder('nats');
  const ports = await findFreePorts(MEMBERS);
  const routes = ports.map(({ peerPort }) => `nats://127.0.0.1:${peerPort}`).join(', ');
  const settings = ports.map(({ port, peerPort }, index) => {
    const name = `nats-${index}`;
    const lines = [
      `server_name: ${name}`,
      `listen: "127.0.0.1:${port}"`,
      `jetstream { store_dir: ${name} }`,
      `cluster { name: compare, listen: "127.0.0.1:${peerPort}", routes: [${routes}] }`,
    ];
    writeFileSync(join(directory, `${name}.conf`), lines.join('\n'));
    return { name, port, command: () => [program, '--config', `${name}.conf`] };
  });
  const members = await startMembers(run, directory, settings);

  const connection = await connectNats(members.map(({ port }) => port));
  run.defer(() => connection.close());
  const { streams, consumers } = await jetstreamManager(connection, { checkAPI: false });
  for (const name of Object.values(TOPICS)) {
    await retryUntilReady(`the stream "${name}" to be created`, async () => {
      await streams.add({
        name,
        subjects: [name],
        storage: StorageType.File,
        num_replicas: MEMBERS,
      });
      const consumer = { durable_name: name, ack_policy: AckPolicy.Explicit };
      return consumers.add(name, { ...consumer, max_ack_pending: ACKS_PENDING_MAX });
    });
  }
  const getLeaderName = async (topic: string) => {
    const { leader, replicas = [] } = (await streams.info(topic)).cluster ?? {};
    return replicas.filter(({ current }) => current).length === MEMBERS - 1 ? leader : undefined;
  };
  return {
    version: await readVersion(program),
    members: (topic) => waitForLeader(members, () => getLeaderName(topic)),
  };
}

/** Opens a NATS client. Each stream has a durable consumer with the same name as the stream. */
export async function openNats(target: ClientTarget): Promise<QueueClient> {
  const { ports, topic } = target;
  const messages = messagesOf(target.messages);
  const connection = await connectNats(ports);
  const client = jetstream(connection);
  const publish = () => client.publish(topic, encodeBody(messages.next()));
  return {
    bulk: { send: publish, messages: 1, calls: messages.fit(PUBLISHES) },
    publish,
    consume: async (handled, signal) => {
      const consumer = await client.consumers.get(topic, topic);
      const deliveries = await consumer.consume({
        max_messages: messages.fit(PREFETCH),
        callback: (message) => {
          messages.decode(message.data);
          message.ack();
          handled(1);
        },
      });
      await untilAborted(signal);
      await deliveries.close();
      await connection.flush();
    },
    close: () => connection.close(),
  };
}

/** Connects to the first available server, and reconnects to another if the connection is lost. */
function connectNats(ports: readonly number[]): Promise<NatsConnection> {
  return connect({
    servers: ports.map((port) => `127.0.0.1:${port}`),
    noRandomize: true,
    reconnectTimeWait: 50,
    maxReconnectAttempts: -1,
  });
}
