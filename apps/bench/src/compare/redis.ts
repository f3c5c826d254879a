import { findFreePorts, outputOf } from '../cluster/server-process.ts';
import type { Run } from '../run.ts';
import { poll } from '../waiting.ts';
import { findProgram, readVersion, startMembers, type System, waitForLeader } from './system.ts';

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
  const info = ['-h', '127.0.0.1', '-p', String(primaryPort), 'info', 'replication'];
  const countReplicas = async () =>
    (await outputOf(findProgram('redis-cli'), info)).split('=online').length - 1;
  await poll('the Redis replicas', async () => (await countReplicas()) === replicas);
  return {
    version: await readVersion(program),
    members: () => waitForLeader(members, async () => settings[0]?.name),
  };
}
