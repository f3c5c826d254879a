import { spawnSync } from 'node:child_process';
import { readPackage, root } from './workspace.mjs';

/** @import { SpawnSyncOptions, SpawnSyncReturns } from 'node:child_process' */

// A first `npm start` or `npm test` must not report to a third party. The commands below inherit this variable.
process.env['TURBO_TELEMETRY_DISABLED'] = '1';

/** npm, npx and pnpm are .cmd files on Windows, which only a shell starts. */
const needsShell = (/** @type {string} */ command) =>
  process.platform === 'win32' && ['npm', 'npx', 'pnpm'].includes(command);

/**
 * Runs a command in the repository root, and returns its result even if it fails.
 * @param {string} command
 * @param {readonly string[]} args
 * @param {SpawnSyncOptions} [options]
 * @returns {SpawnSyncReturns<string | Buffer>}
 */
export function attempt(command, args, options = {}) {
  const shell = needsShell(command);
  return spawnSync(command, shell ? args.map((arg) => `"${arg}"`) : args, {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
    shell,
    ...options,
  });
}

/**
 * Runs a command in the repository root and throws if it fails. Returns its output, unless `stdio` redirects it.
 * @param {string} command
 * @param {readonly string[]} args
 * @param {SpawnSyncOptions} [options]
 * @returns {string}
 */
export function run(command, args, options) {
  const { status, error, stdout } = attempt(command, args, options);
  if (status !== 0) {
    throw new Error(`The command "${command} ${args.join(' ')}" failed.`, { cause: error });
  }
  return String(stdout ?? '').trim();
}

/**
 * Runs the repository's version of pnpm, which need not be installed, and shows its output.
 * @param {readonly string[]} args
 * @param {SpawnSyncOptions} [options]
 * @returns {void}
 */
export function pnpm(args, options = {}) {
  const name = String(readPackage('.').manifest.packageManager);
  const isOnPath = process.env['npm_config_user_agent']?.startsWith(`${name.replace('@', '/')} `);
  const [command = '', ...rest] = isOnPath ? ['pnpm'] : ['npx', '-y', '--prefer-offline', name];
  run(command, [...rest, ...args], { stdio: 'inherit', ...options });
}

/**
 * Installs the versions that the lockfile names.
 * @param {SpawnSyncOptions} [options]
 * @returns {void}
 */
export function installDependencies(options) {
  pnpm(['install', '--frozen-lockfile', '--prefer-offline', '--reporter=append-only'], options);
}

/**
 * Runs Turborepo tasks, and shows only the output of those that fail.
 * @param {readonly string[]} args
 * @param {SpawnSyncOptions} [options]
 * @returns {void}
 */
export function turbo(args, options) {
  pnpm(['exec', 'turbo', 'run', ...args, '--output-logs=errors-only'], options);
}

/**
 * Returns the path of a Node.js binary. The `node` package is not used because it needs an install script, which npm
 * may be configured to skip.
 * @param {string} version
 * @returns {{ found: string, path: string }}
 */
export function fetchNode(version) {
  const { platform, arch } = process;
  const prefix = platform === 'darwin' && arch === 'arm64' ? 'node-bin' : 'node';
  const name = `${prefix}-${platform === 'win32' ? 'win' : platform}-${arch}@${version}`;
  const npx = ['--yes', '--prefer-offline', '--loglevel=error', `--package=${name}`];
  const [found = '', path = ''] = run('npx', [
    ...npx,
    'node',
    '--print',
    "process.version + '|' + process.execPath",
  ]).split('|');
  if (!`${found}.`.startsWith(`v${version}.`)) throw new Error(`npx ran Node.js ${found}`);
  return { found, path };
}

/**
 * Runs a script's main function, and reports its error without a stack trace.
 * @param {() => void | Promise<void>} main
 * @returns {void}
 */
export function exitOnError(main) {
  (async () => main())().catch((/** @type {unknown} */ error) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  });
}
