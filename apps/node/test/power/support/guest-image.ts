// Builds the guest's whole system as an initramfs, so that its only disk holds nothing but data.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TempFolder } from '@rrmq/test-support/temp-folder';
import { readManifest } from '../../../src/manifest.ts';
import { InstalledProject } from '../../support/installed-project.ts';

const repository = fileURLToPath(new URL('../../../../../', import.meta.url));

/** `.ci/run power` unpacks Debian's kernel, BusyBox and libeatmydata here. */
const unpacked = join(repository, '.turbo/guest');
const busybox = join(unpacked, 'bin/busybox');

/** With this library preloaded, a process ignores `O_DSYNC`, `fsync` and `fdatasync`. */
export const NO_SYNC_LIBRARY = '/usr/lib/x86_64-linux-gnu/libeatmydata.so';

/** Debian keeps this program outside the PATH of most users. */
export const MKFS = '/sbin/mkfs.ext4';

/** The drivers of the disk and the network card, and their dependencies. */
const DRIVERS = [
  'drivers/virtio',
  'drivers/block/virtio_blk.ko',
  'drivers/net/virtio_net.ko',
  'drivers/net/net_failover.ko',
  'net/core/failover.ko',
];

/** The files that QEMU boots. */
export interface GuestImage {
  readonly kernel: string;
  readonly initramfs: string;
}

/** Returns the requirements of a guest that this machine does not meet. */
export function listMissingRequirements(): string[] {
  const hasProgram = (program: string): boolean =>
    spawnSync(program, ['--version']).error === undefined;
  const requirements = {
    // The guest runs this machine's Node.js.
    'x64 Linux': process.platform === 'linux' && process.arch === 'x64',
    root: process.getuid?.() === 0,
    QEMU: hasProgram('qemu-system-x86_64'),
    setpriv: hasProgram('setpriv'),
    'mkfs.ext4': existsSync(MKFS),
    "the guest's packages": existsSync(unpacked),
  };
  return Object.entries(requirements).flatMap(([name, isMet]) => (isMet ? [] : [name]));
}

/** Builds an image with this process's Node.js and the package `rrmq`, as npm installs it. */
export async function buildGuestImage(folder: TempFolder): Promise<GuestImage> {
  const root = folder.file('root');
  const add = (source: string, target: string): void =>
    cpSync(source, join(root, target), { dereference: true, recursive: true });
  for (const name of ['data', 'dev', 'proc', 'sys', 'tmp'])
    mkdirSync(join(root, name), { recursive: true });

  add(fileURLToPath(new URL('init.sh', import.meta.url)), 'init');
  add(busybox, 'bin/busybox');
  add(join(unpacked, NO_SYNC_LIBRARY), NO_SYNC_LIBRARY);
  const [version = ''] = readdirSync(join(unpacked, 'lib/modules'));
  for (const driver of DRIVERS) {
    const path = join('lib/modules', version, 'kernel', driver);
    add(join(unpacked, path), path);
  }

  add(process.execPath, 'bin/node');
  const libraries = execFileSync('ldd', [process.execPath], { encoding: 'utf8' });
  for (const [library] of libraries.matchAll(/\/\S+/g)) add(library, library);

  execFileSync(process.execPath, ['scripts/pack.mjs', folder.path], { cwd: repository });
  using project = new InstalledProject();
  await project.install(folder.file(`rrmq-${readManifest().version}.tgz`));
  cpSync(project.folder.path, join(root, 'app'), { recursive: true, verbatimSymlinks: true });

  const initramfs = folder.file('initramfs');
  const archive = 'find . | "$0" cpio -o -H newc > "$1"';
  execFileSync('sh', ['-c', archive, busybox, initramfs], { cwd: root, stdio: 'pipe' });
  return { kernel: join(unpacked, `boot/vmlinuz-${version}`), initramfs };
}
