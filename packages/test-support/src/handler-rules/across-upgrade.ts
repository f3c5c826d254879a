import { EventEmitter, once } from 'node:events';
import { connect } from '@rrmq/client';
import { VERSION_MAX } from '@rrmq/queue';
import { TestCluster } from '../test-cluster.ts';
import { PATIENCE_MS, until } from '../until.ts';
import { Host } from './host.ts';
import { ScenarioRun } from './scenario-run.ts';
import { listPlays, readScenarios } from './scenario.ts';

/**
 * Plays files of scenarios against a node of the release in the directory `earlier`. The node is upgraded when every
 * scenario has reached its action `upgrade` or has failed. Resolves to the deviations, or to an empty string.
 */
export async function playAcrossUpgrade(
  files: readonly string[],
  earlier: string,
): Promise<string> {
  const plays = listPlays(files.flatMap((file) => readScenarios(file)));
  await using cluster = await TestCluster.plan(1);
  const url = cluster.url(0);
  await using client = connect(url, { timeoutMs: PATIENCE_MS });
  const hosts = [...new Set(plays.map(({ engine }) => engine))].map(
    (engine) => new Host(engine, url, earlier),
  );
  const events = new EventEmitter().setMaxListeners(0);
  const upgraded = once(events, 'upgraded');
  const node = cluster.spawnWith(0, ['config.json', '0'], earlier);
  try {
    const runs = hosts.flatMap((host) =>
      plays
        .filter(({ engine }) => engine === host.engine)
        .map(({ title, scenario }) => {
          const arrived = once(events, title);
          const upgrade = async (): Promise<void> => {
            events.emit(title);
            await upgraded;
          };
          const played = new ScenarioRun(client, host, scenario, { upgrade }).play();
          return {
            ready: Promise.race([arrived, played]),
            deviation: played.then((text) => text && `${title}\n${text}\n`),
          };
        }),
    );
    await Promise.all(runs.map(({ ready }) => ready));
    node.signal('SIGTERM');
    await node.exited;
    cluster.spawnWith(0, ['config.json', '0']);
    await until('the cluster has the newest version', async () => {
      const { clusterVersion } = await client.cluster.status();
      return clusterVersion?.current === VERSION_MAX;
    });
    events.emit('upgraded');
    return (await Promise.all(runs.map(({ deviation }) => deviation))).join('');
  } finally {
    for (const host of hosts) host[Symbol.dispose]();
  }
}
