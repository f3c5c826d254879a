import { once } from 'node:events';
import { request } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { Program } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { Load } from '../support/load.ts';

describe('node shutdown', () => {
  it('on SIGTERM transfers leadership without failing any SDK request', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a', 'b', 'c', 'd']);
    await load.ackedMore(40);
    const { index } = await cluster.leader();
    cluster.node(index).signal('SIGTERM');
    expect(await cluster.node(index).exited).toEqual({ code: 0, signal: null });
    await load.ackedMore(40);
    await load.stop();
    const failed = [...load.sent.values()].flat().filter((sent) => sent.ackedAtMs === undefined);
    expect(failed).toEqual([]);
  });

  it('is immediate on a second signal', async () => {
    await using cluster = await TestCluster.start(1);
    const node = cluster.node(0);
    using call = await unfinishedCall(cluster.url(0));
    node.signal('SIGTERM');
    await node.logged('stopping');
    expect(call.isOpen).toBe(true);
    node.signal('SIGTERM');
    expect(await node.exited).toEqual({ code: 1, signal: null });
    expect(node.log.at(-1)?.msg).toBe('Received a second signal, exiting immediately');
  });

  it.each(['before it listens', 'later'])(
    "is clean when the parent's IPC channel closes (%s)",
    async (when) => {
      await using cluster = await TestCluster.plan(1);
      await using node = new Program(
        [cluster.configFile, '0', '--data-dir', cluster.dataDirectory(0)],
        { cwd: cluster.folder.path, ipc: true },
      );
      if (when === 'later') await node.logged('listening');
      node.child.disconnect();
      expect(await node.exited).toEqual({ code: 0, signal: null });
      expect(node.log.at(-1)?.event).toBe('stopped');
    },
  );

  it('succeeds when standard output is closed early', async () => {
    await using help = new Program(['--help'], { cwd: '.' });
    help.child.stdout?.destroy();
    expect(await help.exited).toEqual({ code: 0, signal: null });
    expect(help.stderr).toBe('');
  });

  it('is not triggered when the log reader goes away', async () => {
    await using cluster = await TestCluster.start(3);
    const { index: quiet } = await cluster.leader();
    const { child } = cluster.node(quiet);
    child.stdout?.destroy();
    child.stderr?.destroy();
    // Restart both peers so that the node has something to log.
    const others = cluster.indexes.filter((index) => index !== quiet);
    for (const index of others) await cluster.node(index).kill();
    await cluster.losesLead(quiet);
    await cluster.startAll(others);
    await cluster.settledRole(quiet);
    await until('all three answer', async () => (await cluster.statuses()).length === 3);
  });
});

/** Starts a request whose body never ends, so it stays in flight until it is aborted. */
async function unfinishedCall(url: string): Promise<{ isOpen: boolean } & Disposable> {
  const outgoing = request(`${url}/message`, {
    method: 'PUT',
    headers: { expect: '100-continue' },
  });
  outgoing.on('error', () => undefined);
  outgoing.flushHeaders();
  await once(outgoing, 'continue');
  return {
    get isOpen() {
      return outgoing.socket?.destroyed === false;
    },
    [Symbol.dispose]: () => void outgoing.destroy(),
  };
}
