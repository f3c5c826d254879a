/** Plays handler scenarios in every engine while a real cluster has an outage. No job may fail or be stranded. */
import { rmSync, writeFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Host } from '@rrmq/test-support/handler-rules/host';
import { listPlays, readScenarios } from '@rrmq/test-support/handler-rules/scenario';
import { ScenarioRun } from '@rrmq/test-support/handler-rules/scenario-run';
import { Program } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';

/** The stall outlasts several leases, the job timeout and the SDKs' first few attempts of a request. */
const STALL_MS = 20_000;

type Outage = Record<'begin' | 'end', (plays: number) => Promise<unknown>>;

/** Plays a file of scenarios at once. Each phase of the outage starts when every scenario has reached it or has failed. */
async function play(file: string, urls: string[], workerUrl: string, outage: Outage) {
  const plays = listPlays(readScenarios(fileURLToPath(new URL(file, import.meta.url))));
  await using client = connect(urls, { timeoutMs: PATIENCE_MS });
  const hosts = new Map(plays.map(({ engine }) => [engine, new Host(engine, workerUrl)]));
  const arrived = { begin: new Set<string>(), end: new Set<string>() };
  const enter = async (phase: keyof Outage, after?: Promise<unknown>): Promise<void> => {
    await after;
    await until(
      `all scenarios await the ${phase} of the outage`,
      () => arrived[phase].size === plays.length,
    );
    await outage[phase](plays.length);
  };
  const begin = enter('begin');
  const phases = { begin, end: enter('end', begin) };
  const runs = plays.map(async ({ title, engine, scenario }) => {
    const arrive = (phase: keyof Outage): Promise<void> => {
      arrived[phase].add(title);
      return phases[phase];
    };
    const run = new ScenarioRun(client, hosts.get(engine) as Host, scenario, { outage: arrive });
    const deviation = await run.play();
    await Promise.all([arrive('begin'), arrive('end')]);
    return deviation && `${title}\n${deviation}\n`;
  });
  try {
    const [deviations] = await Promise.all([Promise.all(runs), phases.end]);
    return deviations.join('');
  } finally {
    for (const host of hosts.values()) host[Symbol.dispose]();
  }
}

/** Returns a module that postpones a node's writes for as long as the file `flag` exists. */
const stallWhile = (flag: string): string => `
  const fs = require('node:fs');
  const { write } = fs;
  fs.write = function later(fd, ...rest) {
    if (fd > 2 && fs.existsSync(${JSON.stringify(flag)})) setTimeout(later, 100, fd, ...rest);
    else write(fd, ...rest);
  };`;

describe('a worker', () => {
  it('keeps its jobs while the disks of all three nodes stall', async () => {
    await using cluster = await TestCluster.plan(3);
    const [flag, preload] = [cluster.folder.file('stalled'), cluster.folder.file('stall.cjs')];
    writeFileSync(preload, stallWhile(flag));
    const start = (index: number): Program =>
      new Program([cluster.configFile, `${index}`, '--data-dir', `${index}`, ...STEADY_LEADER], {
        cwd: cluster.folder.path,
        env: { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` },
      });
    await using first = start(0);
    await using second = start(1);
    await using third = start(2);
    await Promise.all([first, second, third].map((node) => node.logged('listening')));
    let stalled: Promise<void> | undefined;
    const deviations = await play('stalled-disks.json', cluster.urls, cluster.urls.join(), {
      begin: async () => {
        writeFileSync(flag, '');
        stalled = sleep(STALL_MS);
      },
      end: async () => stalled?.then(() => rmSync(flag)),
    });
    expect(deviations).toBe('');
  });

  it.each([
    ['another node has replaced the leader', 3, 'SIGKILL'],
    ['the only node has stored its state and restarted', 1, 'SIGTERM'],
  ] as const)('gets the jobs of a lost response after %s', async (_, size, signal) => {
    await using cluster = await TestCluster.start(size, STEADY_LEADER);
    const { index } = await cluster.leader();
    using proxy = await new TestProxy(cluster.url(index)).listen();
    /** The paths whose response the proxy has dropped. The old leader must not hear of those losses. */
    const lost = new Set<string>();
    let successor: string | undefined;
    proxy.intercept = async ({ path, response, forward, respond }) => {
      if (successor !== undefined) return respond(await forward({ target: successor }));
      if (!path.endsWith('/receive')) return respond(await forward());
      const body = lost.has(path) ? '' : await buffer(await forward());
      if (body.includes('"token"')) lost.add(path);
      return response.destroy();
    };
    const deviations = await play('lost-responses.json', cluster.urls, proxy.url, {
      begin: (plays) => until('each worker loses a job', () => lost.size === plays),
      end: async () => {
        cluster.node(index).signal(signal);
        await cluster.node(index).exited;
        if (size === 1) await cluster.startAll();
        successor = cluster.url((await cluster.leader()).index);
      },
    });
    expect(deviations).toBe('');
  });
});
