import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { JoinedNode } from '../support/joined-node.ts';
import { Prometheus, hasPrometheus, monitoringFile } from '../support/prometheus.ts';
import type { Delivered } from '../support/v1-calls.ts';

interface Dashboard {
  readonly templating: { readonly list: readonly { type: string; query: string }[] };
  readonly panels: readonly { targets?: readonly { expr: string; legendFormat?: string }[] }[];
}

const read = (name: string): string => readFileSync(monitoringFile(name), 'utf8');
const dashboard = JSON.parse(read('grafana-dashboard.json')) as Dashboard;

/** Replaces the dashboard's variables as Grafana does when all topics are selected. */
const withVariables = (query: string): string =>
  query.replaceAll('$job', 'queue').replaceAll('$topic', '.+').replaceAll('$__rate_interval', '1m');

function promtool(args: readonly string[], input = '') {
  const { status, stdout, stderr } = spawnSync('promtool', args, { input, encoding: 'utf8' });
  return { status, output: stdout + stderr };
}

const folder = new TempFolder();
let cluster: TestCluster;
let standby: JoinedNode;
let prometheus: Prometheus;

const ADMIN_TOKEN = 'the-admin-token-of-the-monitoring-tests';
const AUTHORIZED = { authorization: `Bearer ${ADMIN_TOKEN}` };

async function call<Result>(method: string, path: string, body: object = {}): Promise<Result> {
  const headers = { ...AUTHORIZED, 'content-type': 'application/json' };
  const response = await fetch(`${cluster.url(0)}/v1/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`${method} ${path} failed: ${await response.text()}`);
  return (await response.json()) as Result;
}

const receive = async (topic: string, body: object): Promise<Delivered[]> =>
  (await call<{ messages: Delivered[] }>('POST', `topics/${topic}/receive`, body)).messages;

/** Creates topics in which messages wait for a good reason, and the topic `abandoned`, which has no consumer. */
async function createWaitingTopics(): Promise<void> {
  for (const topic of ['abandoned', 'reminders', 'paused', 'source', 'failed'])
    await call('PUT', `topics/${topic}`);
  await call('PUT', 'topics/orders', { deadLetterTo: { topic: 'failed' } });
  await call('PUT', 'topics/limited', { rate: { limit: 1, periodMs: 3_600_000 } });
  await call('PUT', 'topics/abandoned/subscriptions/source');
  await call('POST', 'topics/reminders/messages', { body: 1, delayMs: 86_400_000 });
  for (const topic of ['paused', 'source', 'limited', 'limited'])
    await call('POST', `topics/${topic}/messages`, { body: 1 });
  await receive('limited', { leaseMs: 600_000 });
  await call('POST', 'topics/paused/pause', { publishing: true, receiving: true });
  const at = new Date(Date.now() + 2000).toISOString();
  await call('PUT', 'schedules/refused', { topic: 'paused', message: { body: 1 }, at });
}

/** Publishes two orders, acks one and rejects the other. */
async function processOrders(): Promise<void> {
  await call('POST', 'topics/orders/messages', {
    messages: [{ body: 1, attributes: { name: 'ship' } }, { body: 2 }],
  });
  const [good, bad] = await receive('orders', { max: 2 });
  await call('POST', 'topics/orders/settle', {
    ack: [good?.token],
    reject: [{ token: bad?.token }],
  });
}

/** Generates traffic until a query returns at least `count` numbers, and resolves to their series. */
const seriesOf = (query: string, count = 1) =>
  until(`data for ${query}`, async () => {
    const series = (await prometheus.query(query)).filter(({ value }) => value[1] !== 'NaN');
    if (series.length >= count) return series;
    return processOrders().then(() => undefined);
  });

const labelsOf = async (query: string, label: string, count = 1) =>
  (await seriesOf(query, count)).map(({ metric }) => metric[label] ?? '').toSorted();

const scrape = async (): Promise<string> =>
  (await fetch(`${cluster.url(0)}/metrics`, { headers: AUTHORIZED })).text();

afterAll(() => folder[Symbol.dispose]());

(hasPrometheus() ? describe : describe.skip)('deploy/monitoring', () => {
  beforeAll(async () => {
    writeFileSync(folder.file('admin.token'), ADMIN_TOKEN);
    const flags = [...STEADY_LEADER, '--admin-token-file', folder.file('admin.token')];
    cluster = await TestCluster.start(3, flags);
    standby = new JoinedNode(cluster.folder, 'standby');
    await standby.join(cluster.url(0), [...flags, '--as', 'learner']);
    const peerPorts = cluster.indexes.map((i) => `http://127.0.0.1:${cluster.ports[2 * i + 1]}`);
    const { token } = await call<{ token: string }>('POST', 'tokens', {
      name: 'prometheus',
      scopes: ['metrics'],
    });
    prometheus = await Prometheus.start([...peerPorts, standby.url], token);
    await createWaitingTopics();
    await processOrders();
  });

  afterAll(async () => {
    // Prometheus is missing if the setup has failed, and the nodes must not outlive the test in that case.
    await standby[Symbol.asyncDispose]();
    await cluster[Symbol.asyncDispose]();
    await prometheus[Symbol.asyncDispose]();
  });

  it('has unit tests that pass, and in which every alert fires', async () => {
    const { status, output } = promtool(['test', 'rules', monitoringFile('rules.test.yaml')]);
    expect({ status, output }).toMatchObject({ status: 0 });
    const fired = read('rules.test.yaml').matchAll(/(?<=alertname=")\w+/g);
    const alerts = (await prometheus.rules()).filter(({ type }) => type === 'alerting');
    expect(new Set(Array.from(fired, String))).toEqual(new Set(alerts.map(({ name }) => name)));
    for (const { labels, annotations = {} } of alerts) {
      expect(labels?.['severity']).toMatch(/^(warning|critical)$/);
      expect(Object.keys(annotations).toSorted()).toEqual(['description', 'summary']);
    }
  });

  it('passes promtool check metrics, except for the standard names of prom-client', async () => {
    const { output } = promtool(['check', 'metrics'], await scrape());
    expect(output.trim().split('\n')).toEqual(
      ['handles', 'requests', 'resources'].map(
        (name) => `nodejs_active_${name}_total non-counter metrics should not have "_total" suffix`,
      ),
    );
  });

  it('has rules that evaluate, and that use only metrics that nodes report', async () => {
    await seriesOf('up == 1', 4);
    const rules = await until('every rule is evaluated', async () => {
      const all = await prometheus.rules();
      return all.some(({ health }) => health === 'unknown') ? undefined : all;
    });
    expect(rules.filter(({ health }) => health !== 'ok')).toEqual([]);
    const used = rules.flatMap(({ query }) => query.match(/(?<!:)\b(rrmq|process)_\w+/g) ?? []);
    const reported = (await scrape()).match(/(?<=^# TYPE )\w+/gm);
    expect(reported).toEqual(expect.arrayContaining(used));
  });

  it('sees a backlog only in the topic that should have a consumer', async () => {
    await seriesOf('rrmq_topic_oldest_ready_age_seconds{topic="paused"} > 1', 4);
    const backlog = 'job_topic:rrmq_topic_backlog_age_seconds:min > 1';
    expect(await labelsOf(backlog, 'topic')).toEqual(['abandoned']);
    const idle = `${backlog} and job_topic:rrmq_topic_consumer_activity:max == 0`;
    expect(await labelsOf(idle, 'topic')).toEqual(['abandoned']);
  });

  it('alerts on a failed schedule run that the cluster counts once', async () => {
    // The alerts on problems have a `kind`, and fire only if this test takes minutes.
    const firing = await labelsOf('ALERTS{alertstate="firing",kind=""}', 'alertname');
    expect(firing).toEqual(['RRMQScheduleRunsFailed']);
    await seriesOf('rrmq_schedule_runs_handled_total > 0', 4);
    const [failures] = await seriesOf('sum(rrmq_schedule_runs_failed_total)');
    expect(failures?.value[1]).toBe('1');
  });

  it('raises an alert for a problem that the leader reports', async () => {
    const alert = 'ALERTS{alertname="RRMQScheduleFailing"}';
    expect(await labelsOf(alert, 'topic')).toEqual(['paused']);
    expect(await labelsOf('ALERTS{alertname="RRMQDeadLetters"}', 'topic')).toEqual(['orders']);
  });

  it('has a dashboard whose variables and panels all return data', async () => {
    const variables = dashboard.templating.list.filter(({ type }) => type === 'query');
    const targets = dashboard.panels.flatMap((panel) => panel.targets ?? []);
    expect(Math.min(variables.length, targets.length)).toBeGreaterThan(0);
    for (const { query } of variables) {
      const [, selector = '', label = ''] = /^label_values\((.+), (\w+)\)$/.exec(query) ?? [];
      expect(await labelsOf(withVariables(selector), label)).not.toContain('');
    }
    for (const { expr, legendFormat = '' } of targets) {
      const series = await seriesOf(withVariables(expr));
      const labels = legendFormat.match(/(?<={{)\w+/g) ?? [];
      // Prometheus drops the empty label of jobs without a name, and returns series in any order.
      expect(series.map(({ metric }) => Object.keys(metric))).toContainEqual(
        expect.arrayContaining(labels),
      );
    }
  });

  it('keeps the backlog and counts no replayed failure after the leader is killed', async () => {
    const { index } = await cluster.leader();
    const restartedAt = Math.floor(Date.now() / 1000);
    await cluster.node(index).kill();
    await cluster.startAll([index]);
    await cluster.leader();
    const instance = `instance="127.0.0.1:${cluster.ports[2 * index + 1]}"`;
    const isCaughtUp = `rrmq_schedule_runs{${instance}} > 0 and on (instance) process_start_time_seconds >= ${restartedAt}`;
    await seriesOf(isCaughtUp);
    const [failures] = await seriesOf(`sum(rrmq_schedule_runs_failed_total{${instance}})`);
    expect(failures?.value[1]).toBe('0');
    const backlog = 'job_topic:rrmq_topic_backlog_age_seconds:min > 1';
    expect(await labelsOf(backlog, 'topic')).toEqual(['abandoned']);
  });
});
