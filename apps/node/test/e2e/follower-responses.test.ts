import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import {
  BACKUP_MEDIA_TYPE,
  type V1Endpoint,
  type V1EndpointName,
  v1Endpoints,
} from '@rrmq/contract';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { rrmq } from '../support/rrmq.ts';
import { receive, v1 } from '../support/v1-calls.ts';

/** The fixture that each request runs against. */
interface Prepared {
  readonly topic: string;
  readonly token: string;
  readonly deadId: string;
  readonly backup: Buffer;
}

interface Call {
  readonly body?: (prepared: Prepared) => unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly query?: string;
}

/** Every other endpoint is also called without options. These would change the leader, or end a page by the clock. */
const notPlain: ReadonlySet<V1EndpointName> = new Set(['transferLeadership', 'searchCluster']);

const calls: Partial<Record<V1EndpointName, readonly Call[]>> = {
  searchCluster: [{ query: '?limit=1' }],
  listTopics: [{ query: '?limit=0' }],
  getTopic: [{ query: '?consistency=leader' }, { query: '?consistency=weak' }],
  putTopic: [
    { body: () => ({ leaseMs: 5000 }) },
    { body: () => ({ leaseMs: 1 }) },
    { body: () => ({}), headers: { 'if-none-match': '*' } },
  ],
  patchTopic: [{ body: () => ({ maxFailures: 2 }) }],
  publishMessages: [
    { body: () => ({ body: 'é' }) },
    { body: () => ({ messages: [{ body: 1, dedupId: 'd' }, { body: 2 }] }) },
    { body: () => ({ messages: [{ body: 1 }] }), headers: { prefer: 'return=minimal' } },
    { body: () => 'raw', headers: { 'content-type': 'text/plain', 'rrmq-key': 'k' } },
    { body: () => '{', headers: { 'content-type': 'application/json' } },
    { body: () => 'x'.repeat(9_000_000), headers: { 'content-type': 'text/plain' } },
    { body: () => 'x', headers: { 'content-type': 'text/plain', 'content-encoding': 'gzip' } },
    { body: () => ({ body: 1 }), headers: { 'idempotency-key': ' ' } },
    { body: () => ({ body: 1 }), query: '?timeoutMs=soon' },
  ],
  receive: [{ body: () => ({ max: 9, waitMs: 0 }) }, { body: () => ({ waitMs: -1 }) }],
  settle: [{ body: ({ token }) => ({ ack: [token, 'forged'] }) }],
  ack: [{ body: ({ token }) => ({ tokens: [token] }) }],
  nack: [{ body: ({ token }) => ({ tokens: [token], delayMs: 1000 }) }],
  extend: [{ body: ({ token }) => ({ tokens: [token], leaseMs: 60_000 }) }],
  resumeJob: [{ body: ({ token }) => ({ token }) }],
  peekMessages: [{ query: '?state=dead' }, { query: '?state=none' }],
  redrive: [{ body: ({ deadId }) => ({ ids: [deadId] }) }, { body: () => ({ to: 'nowhere' }) }],
  changeMessages: [{ body: () => ({ action: 'reject', state: 'all' }) }],
  patchMessage: [{ body: () => ({ priority: 9 }) }],
  putSchedule: [{ body: ({ topic }) => ({ topic, cron: '0 0 29 2 *', message: { body: 1 } }) }],
  transferLeadership: [{ body: () => ({ target: 99 }) }],
  restoreBackup: [
    { body: ({ backup }) => backup, headers: { 'content-type': BACKUP_MEDIA_TYPE } },
    { body: () => 'no backup', headers: { 'content-type': BACKUP_MEDIA_TYPE } },
  ],
};

/** All endpoints that concern the whole cluster rather than a single node. */
const names = (Object.keys(v1Endpoints) as V1EndpointName[]).filter((name) => {
  const { answeredBy, parameters }: V1Endpoint = v1Endpoints[name];
  return answeredBy === 'leader' || parameters?.includes('consistency') === true;
});

/** Creates a topic with two ready messages, a leased message and a dead letter. */
async function prepare(url: string, topic: string, backup: Buffer): Promise<Prepared> {
  // On a slow machine, a default lease could expire between two lists of workers.
  await v1(url, 'PUT', `topics/${topic}`, { leaseMs: 600_000 });
  const messages = [1, 2, 3, 4].map((body) => ({ body }));
  await v1(url, 'POST', `topics/${topic}/messages`, { messages });
  const [dead, leased] = await receive(url, topic, { max: 2 });
  await v1(url, 'POST', `topics/${topic}/settle`, { reject: [{ token: dead?.token }] });
  return { topic, token: leased?.token ?? '', deadId: dead?.id ?? '', backup };
}

async function answerOf(url: string, name: V1EndpointName, prepared: Prepared, call: Call) {
  const { method, path }: V1Endpoint = v1Endpoints[name];
  const { topic, deadId } = prepared;
  const filled = path
    .replace(/:topic|:name/, topic)
    .replace(':source', 'nowhere')
    .replace(':ids', '99')
    .replace(':id', deadId);
  const body = method === 'GET' ? undefined : (call.body ?? (() => ({})))(prepared);
  const isRaw = typeof body === 'string' || Buffer.isBuffer(body);
  const response = await fetch(url + filled + (call.query ?? ''), {
    method,
    redirect: 'manual',
    headers: { ...(isRaw ? {} : { 'content-type': 'application/json' }), ...call.headers },
    ...(body === undefined ? {} : { body: isRaw ? body : JSON.stringify(body) }),
  });
  const isEndless = response.headers.get('content-type')?.startsWith('text/event-stream') === true;
  const text = isEndless ? '' : await response.text();
  if (isEndless) await response.body?.cancel();
  const headers = [...response.headers].filter(([header]) => !ofThisAnswer.has(header));
  return { status: response.status, headers: headers.map(String).map(masked), text: masked(text) };
}

/** Headers that are specific to one response or connection. */
const ofThisAnswer = new Set(['date', 'connection', 'keep-alive']);

/** Masks values that vary between topics or over time. */
const masked = (text: string): string =>
  text
    .replaceAll(/\b[lf]-[a-z]+-\d+\b/gi, '<topic>')
    .replaceAll(/(?<=<topic> )\d+(?=-)/g, '<number>')
    .replaceAll(/"token":"[\w-]{38}"/g, '<token>')
    .replaceAll(/"\d+-(\d+)\\?"/g, '"<number>-$1"')
    .replaceAll(/(?<=etag.{1,5})[\w-]{22}/g, '<etag>')
    .replaceAll(/"number":\d+/g, '<number>')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, '<time>')
    .replaceAll(/"rates":\{[^}]*\}/g, '<rates>')
    .replaceAll(/^(content-length|rrmq-index),\d+$/gi, '$1');

describe('a follower', () => {
  it('returns the same response as the leader for every cluster-wide endpoint', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const { index } = await cluster.leader();
    const leader = cluster.url(index);
    const follower = cluster.url((index + 1) % cluster.size);
    const file = cluster.folder.file('backup');
    expect(await rrmq([leader], ['backup', 'save', file])).toMatchObject({ code: 0 });
    const backup = readFileSync(file);
    const statuses = new Set<number>();
    let count = 0;
    for (const name of names) {
      for (const call of [...(notPlain.has(name) ? [] : [{}]), ...(calls[name] ?? [])]) {
        count += 1;
        const atLeader = await prepare(leader, `l-${name}-${count}`, backup);
        const atFollower = await prepare(follower, `f-${name}-${count}`, backup);
        const expected = await answerOf(leader, name, atLeader, call);
        const answer = await answerOf(follower, name, atFollower, call);
        expect({ name, count, ...answer }).toEqual({ name, count, ...expected });
        statuses.add(answer.status);
      }
    }
    // The requests covered many success and error statuses, and none was redirected.
    expect([...statuses]).toEqual(expect.arrayContaining([200, 201, 400, 404, 409, 412, 413, 415]));
    expect(statuses.has(307)).toBe(false);
    expect((await cluster.leader()).index).toBe(index);
  });
});
