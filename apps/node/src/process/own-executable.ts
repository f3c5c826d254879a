import { existsSync } from 'node:fs';

const RUNNING_BINARY = '/proc/self/exe';

/**
 * Returns a path that starts the Node.js of this process. An upgrade can remove or replace
 * `process.execPath`, but Linux keeps the running binary available.
 */
export const findOwnExecutable = (): string =>
  process.platform === 'linux' && existsSync(RUNNING_BINARY) ? RUNNING_BINARY : process.execPath;
