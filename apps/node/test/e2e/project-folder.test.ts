// Asks Git what it sees of a data directory. Tailwind, and through it Turbopack and Vite, read only those files.
import { execFileSync, spawnSync } from 'node:child_process';
import { lstatSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { startRaft } from '@rrmq/raft';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';

function createProject(files: readonly string[] = []): TempFolder {
  const project = new TempFolder();
  execFileSync('git', ['init', '--quiet'], { cwd: project.path });
  for (const file of files) {
    mkdirSync(dirname(project.file(file)), { recursive: true });
    writeFileSync(project.file(file), 'mine\n');
  }
  return project;
}

const listFiles = (project: TempFolder): string[] =>
  readdirSync(project.path, { recursive: true, encoding: 'utf8' }).filter(
    (file) =>
      !file.startsWith('.git/') &&
      lstatSync(project.file(file), { throwIfNoEntry: false })?.isDirectory() === false,
  );

/** Lists the files that Git does not ignore. Unlike `git status`, it includes sockets. */
function listVisible(project: TempFolder): string[] {
  const files = listFiles(project);
  const options = { cwd: project.path, input: files.join('\n'), encoding: 'utf8' } as const;
  const ignored = spawnSync('git', ['check-ignore', '--stdin'], options).stdout.split('\n');
  return files.filter((file) => !ignored.includes(file)).toSorted();
}

async function startNode(project: TempFolder, ...args: string[]): Promise<Program> {
  const port = await freePortRow(1, 100);
  const node = new Program(['--peers', `127.0.0.1:${port}`, ...args], { cwd: project.path });
  await node.logged('listening');
  return node;
}

describe('a data directory in a project', () => {
  it('of rrmq-node dev is hidden and small, even if an earlier release created it', async () => {
    const port = await freePortRow(3, 100);
    using project = createProject([`rrmq-data/dev/3-nodes-from-${port}/node-1/ballast`]);
    await using dev = new Program(['dev', '--base-port', String(port)], { cwd: project.path });
    await until('the cluster is up', () => dev.stdout.includes('Press Ctrl-C'));
    expect(listVisible(project)).toEqual([]);
    const files = listFiles(project);
    expect(files.filter((file) => file.includes('ballast'))).toEqual([]);
    const bytes = files.reduce((sum, file) => sum + lstatSync(project.file(file)).size, 0);
    expect(bytes).toBeLessThan(3 * 2 ** 20);
  });

  it('of a node with a config file is hidden, and keeps its ballast', async () => {
    using project = createProject();
    const addresses = [{ ip: '127.0.0.1', port: await freePortRow(1, 100) }];
    writeFileSync(project.file('config.json'), JSON.stringify({ addresses }));
    await using node = new Program(['config.json', '0'], { cwd: project.path });
    await node.logged('listening');
    await until('the ballast', () => listFiles(project).find((file) => file.includes('ballast')));
    expect(listVisible(project)).toEqual(['config.json']);
  });

  it('of an embedded queue is hidden, even if an earlier release created it', async () => {
    using project = createProject();
    const dataDir = project.file('data');
    await (await startEmbedded({ dataDir })).close();
    rmSync(project.file('data/.gitignore'));
    await using queue = await startEmbedded({ dataDir });
    await queue.idle();
    expect(listVisible(project)).toEqual([]);
  });

  it('of the Raft library is hidden', async () => {
    using project = createProject();
    const address = `127.0.0.1:${await freePortRow(1, 100)}`;
    const machine = { apply: () => 0, snapshot: () => 0, restore: () => undefined };
    const directory = project.file('data');
    await using replica = await startRaft({ id: 1, peers: { 1: address }, machine, directory });
    await replica.propose(1);
    expect(listVisible(project)).toEqual([]);
  });

  it.each([
    ['.', ['.gitignore', '2026.log', 'app/ballast', 'lock-1.png', 'state-1.json'], 1],
    ['data', ['data/2026.log', 'data/lock-screen.png', 'data/seed.json'], 0],
  ])("at %s does not hide the user's files", async (directory, visible, created) => {
    using project = createProject(visible.slice(created));
    await using node = await startNode(project, '--data-dir', directory);
    expect([node.isRunning, listVisible(project)]).toEqual([true, visible]);
  });

  it("keeps the user's .gitignore", async () => {
    using project = createProject(['data/.gitignore']);
    await using node = await startNode(project, '--data-dir', 'data');
    const text = readFileSync(project.file('data/.gitignore'), 'utf8');
    expect([node.isRunning, text]).toEqual([true, 'mine\n']);
  });
});
