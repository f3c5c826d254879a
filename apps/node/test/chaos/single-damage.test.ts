// Damages the directory of a single server, follows the advice, and compares its jobs with a ledger.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type Damage, damageDirectory } from '@rrmq/test-support/damage';
import { ExitCode } from '../../src/process/node-failure.ts';
import { DamagedServer, hashFiles, runTool } from '../support/damaged-server.ts';
import { lastIndex } from '../support/v1-calls.ts';

const TRIALS = Number(process.env['RRMQ_CHAOS_TRIALS'] ?? 4);
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? 1);
/** A single server needs this only if its member list is lost. */
const CONFIRMATION = 'The other members are permanently lost';
const TOPICS = ['plain', 'keyed', 'large'];

/** A confirmed change of a job, in a log entry up to `through`. */
interface Change {
  readonly id: string;
  readonly state: string;
  readonly through: number;
}

/** A saved directory, whose store includes at least the entries up to `flushed`. */
interface Stage {
  readonly name: string;
  readonly changes: readonly Change[];
  readonly flushed: number;
}

let server: DamagedServer;
const bodies = new Map<string, string>();
const changes: Change[] = [];
const stages: Stage[] = [];
const outcomes = new Map<string, number>();

async function record(state: string, act: () => Promise<string[]>): Promise<void> {
  const ids = await act();
  const through = await lastIndex(server.url);
  changes.push(...ids.map((id) => ({ id, state, through })));
}

async function work(): Promise<void> {
  for (const topic of TOPICS) {
    const messages = Array.from({ length: topic === 'large' ? 6 : 40 }, (_, at) => {
      const name = `job-${bodies.size + at}`;
      const body = name.padEnd(topic === 'large' ? 9000 : 300, '.');
      return topic === 'plain' ? { body } : { body, dedupId: name, key: `key-${at % 9}` };
    });
    await record('ready', async () => {
      const jobs = await server.publish(topic, messages);
      for (const { id, body } of jobs) bodies.set(id, body);
      return jobs.map(({ id }) => id);
    });
    await record('completed', async () => server.settle(topic, 'ack', 2));
    await record('dead', async () => server.settle(topic, 'reject', 2));
  }
}

beforeAll(async () => {
  server = await DamagedServer.create();
  for (const topic of TOPICS) await server.call('PUT', topic, { retention: { maxMessages: 1000 } });
  for (const log of ['whole', 'compacted']) {
    if (log === 'compacted') await server.dropHistory();
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      if (stages.length > 0) await server.start();
      await work();
      const flushed = await lastIndex(server.url);
      await server.flush();
      await work();
      await server.stop(signal);
      const name = `${log}-${signal}`;
      server.save(name);
      stages.push({
        name,
        changes: [...changes],
        flushed: signal === 'SIGKILL' ? flushed : Infinity,
      });
    }
  }
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  const lines = Array.from(outcomes, ([outcome, count]) => `${outcome}: ${count}\n`);
  process.stderr.write(lines.toSorted().join(''));
});

it.each(Array.from({ length: TRIALS }, (_, at) => SEED + at))(
  'a damaged single server loses no job without a report (seed %i)',
  async (seed) => {
    const stage = stages[seed % stages.length] as Stage;
    await server.load(stage.name);
    const damage = damageDirectory(server.directory, seed);
    const outcome = `${damage.target}, ${damage.kind}, ${await rescue(stage, damage)}`;
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
  },
);

async function rescue(stage: Stage, { target, kind }: Damage): Promise<string> {
  const { directory } = server;
  const allFiles = hashFiles(directory, /./);
  const dataFiles = hashFiles(directory);
  const verified = await server.run('verify');
  expect(hashFiles(directory, /./)).toEqual(allFiles);
  if (verified.code === ExitCode.done) {
    // The documented limit: a log that has lost only its unflushed end looks like a crash.
    const isCut = target === 'log' && (kind === 'truncate' || kind === 'delete');
    return (await audit(stage, isCut ? stage.flushed : Infinity, ''))
      ? 'no effect'
      : 'unflushed end lost';
  }
  expect(verified).toMatchObject({
    code: ExitCode.corruptLog,
    stdout: expect.stringContaining(`rrmq-node salvage ${directory}`),
  });
  const salvaged = await runTool('salvage', directory, '--confirm', CONFIRMATION);
  if (salvaged.code !== ExitCode.done) {
    assert.equal(salvaged.code, ExitCode.corruptLog, salvaged.stderr);
    assert.match(salvaged.stderr, /rrmq backup restore/);
    assert.deepEqual(hashFiles(directory), dataFiles);
    return 'needs a backup';
  }
  expect(hashFiles(join(directory, 'damaged-1'))).toEqual(dataFiles);
  const report = readFileSync(join(directory, 'damaged-1', 'report.txt'), 'utf8');
  const kept = report.includes('accepted after that entry')
    ? Number(/^last entry +(\d+)/m.exec(report)?.[1])
    : Infinity;
  return (await audit(stage, kept, report)) ? 'salvaged whole' : 'salvaged with reported losses';
}

/** Excuses the jobs in `report` and the changes after entry `kept`. Returns whether all is exact. */
async function audit(stage: Stage, kept: number, report: string): Promise<boolean> {
  await server.start();
  const found = new Map<string, string>();
  for (const topic of TOPICS) {
    for (const state of ['ready', 'leased', 'dead', 'completed']) {
      for (const { id, body } of await server.list(topic, state)) {
        expect(body).toBe(bodies.get(id));
        found.set(id, state);
      }
    }
  }
  const latest = new Map(stage.changes.map((change) => [change.id, change]));
  const different = [...latest.values()].filter(({ id, state }) => found.get(id) !== state);
  const unexplained = different.filter(({ id, through }) => {
    if (found.has(id)) return through <= kept;
    const isPublished = stage.changes.some((change) => change.id === id && change.through <= kept);
    return isPublished && !report.includes(`"id":"${id}"`);
  });
  expect(unexplained).toEqual([]);
  await server.call('PUT', 'plain', { retention: { maxMessages: 1000 } });
  const [next] = await server.publish('plain', [{ body: 'next' }]);
  if (report !== '' || different.length === 0) expect([...latest.keys()]).not.toContain(next?.id);
  await server.flush();
  return different.length === 0;
}
