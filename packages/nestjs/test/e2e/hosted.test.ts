import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

const cwd = fileURLToPath(new URL('.', import.meta.url));

async function startApp(urls: readonly string[], ledger: string) {
  // Node.js 26 deprecates `module.register`, which tsx calls.
  const args = ['--disable-warning=DEP0205', '--import', 'tsx', 'cqrs-app.ts', urls.join(), ledger];
  const child = spawn(process.execPath, args, { cwd });
  const closed = once(child, 'close');
  let [url, errors] = ['', ''];
  child.stdout.on('data', (chunk) => (url += String(chunk)));
  child.stderr.on('data', (chunk) => (errors += String(chunk)));
  await until('the application listens', () => {
    if (child.exitCode !== null) throw new Error(errors);
    return url || undefined;
  });
  return {
    url,
    isStopping: () => child.killed,
    async stop() {
      child.kill('SIGTERM');
      await until('the application exits', () => child.signalCode ?? child.exitCode ?? undefined);
      await closed;
      return { signal: child.signalCode, errors };
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}

describe('a NestJS application with CQRS', () => {
  it('loses no event through a start with a backlog, a leader kill and a SIGTERM', async () => {
    await using cluster = await TestCluster.start(3);
    await using client = connect(cluster.urls);
    const ledger = cluster.folder.file('ledger');
    writeFileSync(ledger, '');
    const readHeard = () => new Set(readFileSync(ledger, 'utf8').split('\n'));
    // With one attempt, a job that runs too early or too late becomes a dead letter.
    await client.topics.create('orders', { maxFailures: 1, leaseMs: 5000 });
    const confirmed = Array.from({ length: 200 }, (_, n) => `backlog-${n}`);
    await client.topic('orders').publishMany(confirmed.map((body) => ({ body })));

    using first = await startApp(cluster.urls, ledger);
    const post = async (name: string): Promise<void> => {
      // Node.js does not close a connection that stays busy, so the requests end once the signal is sent.
      for (let n = 0; !first.isStopping(); n++) {
        const order = `${name}-${n}`;
        const response = await fetch(`${first.url}/${order}`, { method: 'POST' }).catch(
          () => undefined,
        );
        if (response === undefined) return;
        expect(await response.json()).toHaveProperty('id');
        confirmed.push(order);
      }
    };
    const posting = Promise.all(['a', 'b'].map(post));
    const untilMoreAreHeard = async (): Promise<void> => {
      const wanted = Math.max(readHeard().size, confirmed.length) + 20;
      await until('more events are heard', () => readHeard().size >= wanted);
    };
    await untilMoreAreHeard();
    await cluster.node((await cluster.leader()).index).kill();
    await untilMoreAreHeard();
    expect(await first.stop()).toEqual({ signal: 'SIGTERM', errors: '' });
    await posting;

    using second = await startApp(cluster.urls, ledger);
    const { deadLettered } = await until('every job is settled', async () => {
      const { stats } = await client.topics.get('orders');
      return stats.acked + stats.deadLettered === stats.published ? stats : undefined;
    });
    expect(await second.stop()).toEqual({ signal: 'SIGTERM', errors: '' });
    const heard = readHeard();
    expect({ deadLettered, lost: confirmed.filter((each) => !heard.has(each)) }).toEqual({
      deadLettered: 0,
      lost: [],
    });
  });
});
