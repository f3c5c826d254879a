import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Pool } from 'pg';
import { TempFolder } from './temp-folder.ts';
import { until } from './until.ts';

/** Debian installs each major version in a subdirectory of this directory, and does not add it to PATH. */
const DEBIAN_FOLDER = '/usr/lib/postgresql';

const programs = (existsSync(DEBIAN_FOLDER) ? readdirSync(DEBIAN_FOLDER) : [])
  .map((version) => join(DEBIAN_FOLDER, version, 'bin'))
  .find((folder) => existsSync(join(folder, 'initdb')));

export const hasPostgres = programs !== undefined;

/** PostgreSQL refuses to run as root, so root runs it as `nobody`. */
const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

/** Starts a PostgreSQL server that listens only on a socket file in its own folder. */
export async function startPostgres(): Promise<
  AsyncDisposable & { readonly pool: Pool; readonly url: string }
> {
  const folder = new TempFolder();
  if (user) chownSync(folder.path, user.uid, user.gid);
  const options = { ...user, cwd: folder.path, stdio: 'ignore' } as const;
  const setup = [
    '--username=postgres',
    '--auth=trust',
    '--encoding=UTF8',
    '--locale=C',
    '--no-sync',
  ];
  execFileSync(join(programs ?? '', 'initdb'), [...setup, 'data'], options);
  const args = ['-D', 'data', '-h', '', '-k', folder.path, '-p', '5432', '-F'];
  const server = spawn(join(programs ?? '', 'postgres'), args, options);
  const exited = once(server, 'exit');
  const pool = new Pool({
    host: folder.path,
    port: 5432,
    user: 'postgres',
    database: 'postgres',
  });
  const stop = async (): Promise<void> => {
    await pool.end();
    server.kill('SIGTERM');
    await exited;
    folder[Symbol.dispose]();
  };
  try {
    await until('PostgreSQL starts', async () => pool.query('SELECT 1').catch(() => undefined));
  } catch (error) {
    await stop();
    throw error;
  }
  const url = `postgres://postgres@localhost:5432/postgres?host=${folder.path}`;
  return { pool, url, [Symbol.asyncDispose]: stop };
}
