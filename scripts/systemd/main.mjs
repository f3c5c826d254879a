/**
 * Tests docs/operate/systemd.md and single-server.md on machines that boot a real systemd.
 * Run `node scripts/systemd/main.mjs` as root after
 * `pnpm pack:all`. Requires the Debian packages debootstrap, systemd-container and iproute2, and SeaweedFS.
 *
 *   --suite bookworm   Debian release to install
 *   --node 26          Node.js version to install
 *   --tarball <file>   RRMQ package to test (default: the package in `out`)
 *   --cache <folder>   where to cache Debian and Node.js (default: /var/cache/rrmq-systemd)
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { checks } from './checks.mjs';
import { makeImage } from './image.mjs';
import { Network, cgroups } from './machines.mjs';
import { Site } from './site.mjs';

const PROGRAMS = [
  'debootstrap',
  'systemd-nspawn',
  'systemctl',
  'ip',
  'nsenter',
  'unshare',
  'npm',
  'weed',
];

const root = fileURLToPath(new URL('../../', import.meta.url));
const { version } = /** @type {{ version: string }} */ (
  JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
);
const { values } = parseArgs({
  options: {
    suite: { type: 'string', default: 'bookworm' },
    node: { type: 'string', default: '26' },
    tarball: { type: 'string', default: join(root, 'out', `rrmq-${version}.tgz`) },
    cache: { type: 'string', default: '/var/cache/rrmq-systemd' },
  },
});
const options = { ...values, tarball: resolve(values.tarball), cache: resolve(values.cache) };

function missingRequirement() {
  if (process.getuid?.() !== 0) return 'root';
  if (cgroups === undefined) return 'cgroup v2';
  return PROGRAMS.find((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0);
}

/**
 * Returns the number of checks that passed. Stops at the first failure, because later checks build on earlier ones.
 * @param {Network} network
 */
async function runChecks(network) {
  const site = new Site(
    network.add(9),
    [network.add(1), network.add(2), network.add(3)],
    network.add(8),
  );
  for (const machine of [site.computer, site.single])
    copyFileSync(options.tarball, join(machine.root, 'root', 'rrmq.tgz'));
  await Promise.all(network.machines.map((machine) => machine.boot()));
  console.log(await site.computer.sh('systemctl --version | sed 1q; node --version'));
  for (const [index, [title, check]] of checks.entries()) {
    try {
      await check(site);
      console.log(`ok: ${title}`);
    } catch (error) {
      console.error(`FAILED: ${title}\n`, error);
      for (const machine of [site.single, ...site.machines]) {
        const log = machine.sh("journalctl -u 'rrmq*' -n 40").catch(String);
        console.error(`--- ${machine.ip}\n${await log}`);
      }
      return index;
    }
  }
  return checks.length;
}

async function main() {
  const folder = mkdtempSync(join(tmpdir(), 'rrmq-systemd-'));
  /** @type {Network | undefined} */
  let network;
  /** @type {Promise<void> | undefined} */
  let cleaned;
  const clean = () =>
    (cleaned ??= Promise.resolve(network?.remove()).then(() =>
      rmSync(folder, { recursive: true }),
    ));
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => void clean().finally(() => process.exit(130)));
  }
  try {
    makeImage(join(folder, 'image'), options);
    network = new Network(folder, join(folder, 'image'));
    const passed = await runChecks(network);
    const failed = Math.min(1, checks.length - passed);
    console.log(`${passed} passed, ${failed} failed, ${checks.length - passed - failed} skipped`);
    process.exitCode = failed;
  } finally {
    await clean();
  }
}

const missing = missingRequirement();
if (missing !== undefined) {
  console.log(`SKIPPED: testing docs/operate/systemd.md requires ${missing}`);
} else if (existsSync(options.tarball)) {
  await main();
} else {
  console.error(`${options.tarball} does not exist. Run "pnpm pack:all" first.`);
  process.exitCode = 2;
}
