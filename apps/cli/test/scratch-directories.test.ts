// Runs the backup commands in a private mount namespace, with small file systems of each kind.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { RealNodes } from './support/real-nodes.ts';

const RRMQ = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));

/** `disk` mounts a sparse ext4 image with the given number of free MiB. */
const FUNCTIONS = `
  rrmq() { "$NODE" "$RRMQ" "$@"; }
  memory() { mount -t tmpfs tmpfs "$1"; }
  locked() { mount -t tmpfs -o ro tmpfs "$1"; }
  disk() {
    image="$(mktemp -p "$BASE")"
    truncate -s 1G "$image"; mkfs.ext4 -q -m 0 "$image"; mount -o loop "$image" "$1"; rm "$image"
    fallocate -l $(($(df -m --output=avail "$1" | tail -1) - $2))M "$1/filler"
  }
  find_data() { find "$TMP" /var/tmp "$BASE/work" -maxdepth 1 -name 'rrmq-*' | xargs -r dirname; }`;

const folder = new TempFolder();

/** `TMP` stands in for `/tmp`, in which the repository may be. */
function run(setUp: string, script: string): { code: number | null; out: string; err: string } {
  const env = {
    PATH: process.env['PATH'],
    NODE: process.execPath,
    RRMQ,
    BASE: folder.path,
    TMP: folder.file('tmp'),
    LOCATION: folder.file('backups'),
    BACKUP: folder.file('backups/rrmq-2026-01-01T00-00-00.000Z-abc-1-1.backup'),
  };
  const all = `${FUNCTIONS}; export -f find_data; ${setUp}; cd "$BASE/work"; ${script}`;
  const ran = spawnSync('unshare', ['--mount', 'bash', '--norc', '-ec', all], {
    cwd: folder.path,
    env,
  });
  return { code: ran.status, out: String(ran.stdout), err: String(ran.stderr) };
}

for (const name of ['tmp', 'work', 'backups']) mkdirSync(folder.file(name));
const canMount = !folder.path.startsWith('/var/tmp') && run('disk tmp 500', 'true').code === 0;
if (!canMount) {
  process.stderr.write('Scratch directories are not tested without root and loop devices.\n');
  folder[Symbol.dispose]();
}

(canMount ? describe : describe.skip)('restored data', () => {
  beforeAll(async () => {
    await using real = await RealNodes.start();
    await real.client.topics.create('large');
    for (let count = 0; count < 80; count++)
      await real.client.topic('large').publish(randomBytes(500_000));
    const file = join(folder.file('backups'), 'rrmq-2026-01-01T00-00-00.000Z-abc-1-1.backup');
    await real.run(['backup', 'save', file]);
  });

  afterAll(() => folder[Symbol.dispose]());

  it.each([
    ['/var/tmp', 'disk tmp 800; disk /var/tmp 800; disk work 800', '/var/tmp'],
    ['TMPDIR on a disk', 'disk tmp 800; disk /var/tmp 800; export TMPDIR=$TMP', 'tmp'],
    ['TMPDIR on a tmpfs', 'memory tmp; disk /var/tmp 800; export TMPDIR=$TMP', 'tmp'],
  ])('goes to %s', (_, setUp, place) => {
    const ran = run(setUp, 'rrmq backup open "$BACKUP" -- bash --norc -c find_data; find_data');
    expect(ran).toMatchObject({ code: 0, out: `${resolve(folder.path, place)}\n` });
  });

  // With 390 MiB, the disk has space to spare only until the restore has begun.
  it.each([
    'disk /var/tmp 300; disk tmp 800',
    'disk /var/tmp 390; disk tmp 800',
    'disk /var/tmp 800; disk tmp 390; export TMPDIR=$TMP',
  ])('leaves the reserve free, and goes nowhere else, after "%s"', (setUp) => {
    const err = expect.stringContaining('too little free space');
    expect(run(setUp, 'rrmq backup verify "$BACKUP"')).toMatchObject({ code: 0, err });
    expect(run(setUp, 'rrmq backup verify "$LOCATION"')).toEqual({ code: 1, out: '', err });
    expect(run(setUp, 'rrmq backup open "$BACKUP" -- true')).toEqual({ code: 1, out: '', err });
  });

  it('has no place in a read-only container, which only the check of a single backup survives', () => {
    const setUp = 'locked tmp; locked /var/tmp';
    const err = expect.stringContaining('is not writable');
    expect(run(setUp, 'rrmq backup verify "$BACKUP"')).toMatchObject({ code: 0, err });
    expect(run(setUp, 'rrmq backup verify "$LOCATION"')).toEqual({ code: 1, out: '', err });
    expect(run(setUp, 'rrmq backup open "$BACKUP" -- true')).toEqual({ code: 1, out: '', err });
  });
});
