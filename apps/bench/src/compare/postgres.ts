import { chownSync, existsSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findFreePorts, outputOf, type User } from '../cluster/server-process.ts';
import type { Run } from '../run.ts';
import { findProgram, NotInstalled, readVersion, retryUntilReady, startMembers } from './system.ts';

/** Debian installs each major version in a subdirectory of this directory, and does not add it to PATH. */
const DEBIAN_FOLDER = '/usr/lib/postgresql';

/** The user `nobody`, which runs the server if the benchmark runs as root. PostgreSQL refuses to run as root. */
const NOBODY: User = { uid: 65_534, gid: 65_534 };

/** Starts a single PostgreSQL server with default settings, under which it syncs its log before it confirms a commit. */
export async function startPostgres(run: Run) {
  const versions = existsSync(DEBIAN_FOLDER) ? readdirSync(DEBIAN_FOLDER) : [];
  const folders = versions.toReversed().map((version) => join(DEBIAN_FOLDER, version, 'bin'));
  const initdb = realpathSync(findProgram('initdb', folders));
  const program = join(dirname(initdb), 'postgres');
  const directory = run.folder('postgres');
  const data = join(directory, 'data');
  const user = process.getuid?.() === 0 ? NOBODY : undefined;
  if (user) chownSync(directory, user.uid, user.gid);
  const setup = [
    '--username=postgres',
    '--auth=trust',
    '--encoding=UTF8',
    '--locale=C',
    '--no-sync',
  ];
  await outputOf(initdb, [...setup, data], {}, user).catch((error: unknown) => {
    if (!user || !/EACCES|Permission denied/.test(String(error))) throw error;
    throw new NotInstalled(
      `PostgreSQL runs as the user "nobody", which cannot access ${initdb} or ${directory}. Choose another --directory, or do not run the benchmark as root.`,
    );
  });

  const [name, port] = ['postgres', (await findFreePorts(1))[0]?.port ?? 0];
  const command = () => [program, '-D', data, '-h', '127.0.0.1', '-p', String(port), '-k', ''];
  const members = await startMembers(run, directory, [{ name, port, command, user }]);
  // SIGKILL would leave the server's child processes and shared memory behind.
  run.defer(() => members[0]?.stop('SIGQUIT'));
  const url = `postgres://postgres@127.0.0.1:${port}/postgres`;
  await retryUntilReady('PostgreSQL to start', () =>
    outputOf(join(dirname(initdb), 'pg_isready'), ['-d', url]),
  );
  const pids = members.map(({ pid }) => pid);
  return { url, pids, version: await readVersion(program) };
}
