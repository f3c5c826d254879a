import { rmSync, writeFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

/** While the file `fault` exists, writes do not finish and the disk has 500 MB left. */
const FAULTY_DISK = `
  const fs = require('node:fs');
  const [write, statfs] = [fs.write, fs.promises.statfs];
  const isFaulty = () => fs.existsSync('fault');
  fs.write = (fd, ...rest) =>
    fd > 2 && isFaulty() ? void setTimeout(fs.write, 100, fd, ...rest) : write(fd, ...rest);
  fs.promises.statfs = async (path) =>
    isFaulty() ? { bavail: 500_000, bsize: 1000, frsize: 1000 } : statfs(path);
  require('node:module').syncBuiltinESMExports();`;

it("a follower's hung and low disk is listed, logged and measured while it lasts", async () => {
  await using cluster = await TestCluster.plan(3, STEADY_LEADER);
  await cluster.startAll([0, 1, 2]);
  const index = ((await cluster.leader()).index + 1) % 3;
  await cluster.node(index).kill();
  const [script, fault] = [cluster.folder.file('disk.cjs'), cluster.folder.file('fault')];
  writeFileSync(script, FAULTY_DISK);
  const flags = ['--data-dir', cluster.dataDirectory(index), '--log-format', 'json'];
  await using follower = new Program(
    [cluster.configFile, String(index), ...flags, ...STEADY_LEADER],
    { cwd: cluster.folder.path, env: { NODE_OPTIONS: `--require ${script}` } },
  );
  await follower.logged('listening');
  await using client = connect(cluster.urls);
  await client.topics.create('orders');
  const listed = (text: string) => async () => {
    const { problems } = await client.problems();
    const ofFollower = problems.filter(({ node }) => node === index + 1);
    return ofFollower.map(({ kind, severity }) => `${severity} ${kind}`).join() === text;
  };
  await until('a healthy follower', listed(''));

  writeFileSync(fault, '');
  await client.topic('orders').publish(1, { delayMs: 3_600_000 });
  await until('a hung and low disk', listed('critical disk-slow,warning disk-low'));
  expect(follower.log).toContainEqual(expect.objectContaining({ event: 'disk-low' }));
  expect(follower.log).toContainEqual(
    expect.objectContaining({ event: 'slow-disk', unfinished: true }),
  );
  expect((await fetch(`${cluster.url(index)}/readyz`)).status).toBe(503);
  const metrics = await (await fetch(`${cluster.url(index)}/metrics`)).text();
  expect(Number(/^rrmq_log_sync_seconds (\S+)/m.exec(metrics)?.[1])).toBeGreaterThan(15);

  rmSync(fault);
  await until('a recovered disk', async () => {
    await client.topic('orders').publish(1, { delayMs: 3_600_000 });
    return listed('')();
  });
});
