import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '@rrmq/test-support/until';
import { Pool } from 'pg';

const PROGRAM = '/usr/sbin/pgbouncer';

export const hasPgBouncer = existsSync(PROGRAM);

/** Starts PgBouncer in transaction mode, on a socket file next to that of the server at `serverUrl`. */
export async function startPgBouncer(
  serverUrl: string,
  connections: number,
): Promise<AsyncDisposable & { readonly pool: Pool; readonly url: string }> {
  const folder = new URL(serverUrl).searchParams.get('host') ?? '';
  writeFileSync(join(folder, 'users'), '"postgres" ""\n');
  const settings = `[databases]
* = host=${folder}
[pgbouncer]
unix_socket_dir = ${folder}
listen_port = 6432
auth_type = trust
auth_file = users
pool_mode = transaction
default_pool_size = ${connections}
`;
  writeFileSync(join(folder, 'pgbouncer.ini'), settings);
  // PgBouncer refuses to run as root.
  const { uid, gid } = statSync(folder);
  const child = spawn(PROGRAM, ['pgbouncer.ini'], { uid, gid, cwd: folder, stdio: 'ignore' });
  const exited = once(child, 'exit');
  const url = serverUrl.replace(':5432', ':6432');
  const pool = new Pool({ connectionString: url }).on('error', () => undefined);
  const stop = async (): Promise<void> => {
    await pool.end();
    child.kill('SIGKILL');
    await exited;
  };
  try {
    await until('PgBouncer starts', () => pool.query('SELECT').catch(() => undefined));
  } catch (error) {
    await stop();
    throw error;
  }
  return { pool, url, [Symbol.asyncDispose]: stop };
}
