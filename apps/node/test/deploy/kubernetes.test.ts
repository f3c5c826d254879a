import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { repository, run, report } from './support/commands.ts';
import { isEnabled } from './support/container.ts';
import { Page } from './support/page.ts';
import { SimulatedCluster, SERVICE_URL } from './support/simulated-cluster.ts';
import { Traffic } from './support/traffic.ts';

const RESTARTS = Number(process.env['RRMQ_TEST_RESTARTS']) || 50;
const RESTART_MS_MAX = 60_000;
const PODS = ['rrmq-0', 'rrmq-1', 'rrmq-2'];
const NO_FAILURES = { failures: [], lost: [] };

const readWithToken = async (url: string, token: string): Promise<string> =>
  run(['curl', '--fail', '--header', `Authorization: Bearer ${token}`, url]);

(isEnabled ? describe : describe.skip)('Kubernetes (node scripts/test-deploy.mjs)', () => {
  let cluster: SimulatedCluster;
  beforeAll(async () => {
    cluster = await SimulatedCluster.start();
  });
  afterEach(async () => cluster.uninstall());
  afterAll(async () => cluster[Symbol.asyncDispose]());

  const readAdminToken = async (): Promise<string> => cluster.readSecret('rrmq', 'admin.token');
  const startTraffic = async (): Promise<Traffic> =>
    Traffic.start(SERVICE_URL, await readAdminToken());

  function expectCleanExits(): void {
    const { terminations } = cluster.kubelet;
    const longestMs = Math.round(Math.max(...terminations.map(({ tookMs }) => tookMs)));
    report(`${terminations.length} pods were deleted; the slowest exited after ${longestMs} ms`);
    expect(terminations.filter(({ code }) => code !== 0)).toEqual([]);
  }

  it('the commands in docs/operate/kubernetes.md work, and no request fails while scaling between 3 and 5 nodes', async () => {
    const { kubelet, plane } = cluster;
    const page = new Page(
      'docs/operate/kubernetes.md',
      async (words) => cluster.exec(words),
      plane.env,
    );
    await page.runBlock('kubectl apply');
    await using traffic = await startTraffic();
    await page.runBlock('RRMQ_JOIN_ONLY');
    await page.runBlock('backup save');
    await expect(run(['curl', '--fail', `${SERVICE_URL}/v1/topics`])).rejects.toThrow('401');
    await page.runBlock('rollout restart');
    await page.runBlock('kubectl scale');
    expect(await cluster.settled(3)).toEqual([1, 2, 3]);
    await page.runBlock('delete persistentvolumeclaim');
    expect(await cluster.settled(3)).toEqual([1, 2, 6]);
    expect(kubelet.pod('rrmq-2').crashes).toEqual([]);
    await page.runBlock('rrmq-keda');
    await readWithToken(
      `${SERVICE_URL}/v1/topics/orders`,
      await cluster.readSecret('rrmq-keda', 'token'),
    );
    expect(page.remaining).toEqual([]);

    await plane.kubectl('scale', 'statefulset/rrmq', '--replicas=5');
    expect(await cluster.settled(5)).toEqual([1, 2, 6, 7, 8]);
    expect(kubelet.pod('rrmq-4').crashes).toEqual([7]);
    expect(await traffic.finish('documented commands')).toEqual(NO_FAILURES);
    expectCleanExits();
  });

  it.each(['Parallel', 'OrderedReady'] as const)(
    '%s: starts, completes a rolling update without failed requests, and recovers from losing most or all pods',
    async (policy) => {
      const { kubelet } = cluster;
      await cluster.install(policy);
      {
        await using traffic = await startTraffic();
        await cluster.restartAll();
        expect(await traffic.finish(`${policy}, rolling update`)).toEqual(NO_FAILURES);
        expectCleanExits();
      }
      await using traffic = await startTraffic();
      for (const lost of [PODS, PODS.slice(0, 2), PODS.slice(1)]) {
        const lostAtMs = performance.now();
        await Promise.all(lost.map(async (name) => kubelet.lose(name, 'unplugged')));
        await cluster.settled(3);
        report(
          `${policy}, ${lost.join()} lost: ready after ${Math.round(performance.now() - lostAtMs)} ms`,
        );
        await traffic.waitForPublishes(20);
      }
      expect((await traffic.finish(`${policy}, lost pods`)).lost).toEqual([]);
      expect(kubelet.pods.flatMap(({ crashes }) => crashes)).toEqual([]);
    },
  );

  it('completes a rolling update without failed requests when DNS responses are cached for 30 s', async () => {
    cluster.services.cacheMs = 30_000;
    await cluster.install('Parallel');
    await using traffic = await startTraffic();
    const startedAtMs = performance.now();
    await cluster.restartAll();
    report(`stale DNS: the rolling update took ${Math.round(performance.now() - startedAtMs)} ms`);
    expect(await traffic.finish('stale DNS')).toEqual(NO_FAILURES);
  });

  it('the disruption budget allows one eviction, and a node without a majority is live but not ready', async () => {
    const { kubelet, plane, services } = cluster;
    await cluster.install('Parallel');
    const allowed = '--for=jsonpath={.status.disruptionsAllowed}=1';
    await plane.kubectl('wait', 'poddisruptionbudget/rrmq', allowed);
    const evict = async (name: string): Promise<unknown> =>
      plane.call('POST', `/api/v1/namespaces/default/pods/${name}/eviction`, {
        apiVersion: 'policy/v1',
        kind: 'Eviction',
        metadata: { name },
      });
    await evict('rrmq-2');
    await expect(evict('rrmq-1')).rejects.toThrow('429');
    await until('the evicted pod exits', () => kubelet.terminations[0]);
    await cluster.settled(3);

    for (const name of PODS.slice(1)) {
      kubelet.unschedulable.add(name);
      await kubelet.lose(name, 'killed');
    }
    await until('the service has no endpoints', () => services.endpointsOf('rrmq').length === 0);
    await run(['curl', '--fail', `http://${kubelet.pod('rrmq-0').host.address}:7001/livez`]);
    kubelet.unschedulable.clear();
    await cluster.settled(3);
    expect(kubelet.pod('rrmq-0').crashes).toEqual([]);
  });

  it('a rolling update pauses while a pod is down, without blocking a repair or a scale-down', async () => {
    const { kubelet, plane } = cluster;
    const uidOf = async (name: string): Promise<string> =>
      plane.kubectl(
        'get',
        'pod',
        name,
        '--output=jsonpath={.metadata.uid}{.metadata.deletionTimestamp}',
      );
    const breakFirstPod = async (): Promise<void> => {
      kubelet.unschedulable.add('rrmq-0');
      await kubelet.lose('rrmq-0', 'killed');
      await plane.kubectl('wait', 'statefulset/rrmq', '--for=jsonpath={.status.readyReplicas}=2');
    };
    await cluster.install('Parallel');
    await using traffic = await startTraffic();
    await breakFirstPod();
    const before = await Promise.all(PODS.slice(1).map(uidOf));
    await plane.kubectl('rollout', 'restart', 'statefulset/rrmq');
    await until('the policy rejects the deletion', async () => {
      const events = await plane.kubectl('get', 'events', '--field-selector=reason=FailedDelete');
      return events.includes('The rolling update is paused');
    });
    await traffic.waitForPublishes(20);
    expect(await Promise.all(PODS.slice(1).map(uidOf))).toEqual(before);

    await plane.kubectl('delete', 'pod', 'rrmq-0');
    kubelet.unschedulable.clear();
    await plane.kubectl('rollout', 'status', 'statefulset/rrmq', '--timeout=4m');
    expect(await traffic.finish('paused rolling update')).toEqual(NO_FAILURES);

    await breakFirstPod();
    await plane.kubectl('scale', 'statefulset/rrmq', '--replicas=0');
    await plane.kubectl('wait', 'statefulset/rrmq', '--for=jsonpath={.status.replicas}=0');
  });

  it('the KEDA example counts leased and available messages, but not those that a limit holds back', async () => {
    const example = readFileSync(join(repository, 'deploy/kubernetes/keda-example.yaml'), 'utf8');
    const valueOf = (key: string): string => new RegExp(` ${key}: (.*)`).exec(example)?.[1] ?? '';
    await cluster.install('Parallel');
    await using client = connect(SERVICE_URL, { token: await readAdminToken() });
    await client.topics.create('orders', { concurrency: 2 });
    await client.topic('orders').publishMany([1, 2, 3, 4, 5].map((body) => ({ body })));
    await client.topic('orders').receive({ max: 1 });
    const { token } = await client.tokens.create({ name: 'keda', scopes: ['read:orders'] });
    expect(valueOf('authMode')).toBe('bearer');
    const topic: unknown = JSON.parse(await readWithToken(valueOf('url'), token));
    expect(topic).toHaveProperty(valueOf('valueLocation'), 2);
  });

  it(
    `${RESTARTS} restarts of random nodes at new addresses lose no acknowledged message and fail no request`,
    async () => {
      const { kubelet, plane } = cluster;
      await cluster.install('Parallel');
      await using traffic = await startTraffic();
      const ways = ['deleted', 'killed', 'deleted', 'unplugged'] as const;
      for (let restart = 0; restart < RESTARTS; restart++) {
        const [name, way = 'deleted'] = [`rrmq-${randomInt(3)}`, ways[restart % ways.length]];
        const { host, container, crashes } = kubelet.pod(name);
        const role = container?.output.match(/"event":"role-changed".*/g)?.at(-1);
        report(
          `${new Date().toISOString()} ${name} ${way}${/"role":"leader"/i.test(role ?? '') ? ', the leader' : ''}`,
        );
        expect(crashes).toEqual([]);
        if (way === 'deleted') await plane.kubectl('delete', 'pod', name);
        else await kubelet.lose(name, way);
        await cluster.settled(3);
        expect(kubelet.pod(name).host.address).not.toBe(host.address);
        await traffic.waitForPublishes(20);
      }
      expect(await traffic.finish(`${RESTARTS} restarts`)).toEqual(NO_FAILURES);
      expectCleanExits();
    },
    (RESTARTS + 2) * RESTART_MS_MAX,
  );
});
