import type { DeliveryBody } from '@rrmq/contract/internal';
import type { HttpLimits } from '@rrmq/http-server';
import { EventClient } from './event-client.ts';
import { type NodeUnderTest, startNode, until } from './node-under-test.ts';
import { TopicCalls, json } from './v1-topic-calls.ts';

export type Json = Record<string, unknown>;

export const RETENTION = { retention: { maxMessages: 100 } };

/** The first job of the topic `orders`. */
export const JOB = 'topics/orders/messages/1-1';

/** Steps of each kind. */
export const RUN = { name: 'total', kind: 'run', result: 12 };
export const CALL = { name: 'mail', kind: 'call', message: { topic: 'mails', body: 'hello' } };
export const SIGNAL = { name: 'approved', kind: 'signal' };
export const SLEEP = { name: 'pause', kind: 'sleep', sleepMs: 5000 };

/** Works with jobs in the topics `orders`, `mails` and `failed`, which have the numbers 1 to 3. Paths are below `/v1/`. */
export class JobCalls implements AsyncDisposable {
  node: NodeUnderTest;
  /** The options of every job that `publish` sends. */
  options: object = {};

  constructor(node: NodeUnderTest) {
    this.node = node;
  }

  /** Starts a node. Only `orders` has retention, and it also gets `settings`. */
  static async start(
    settings: object = {},
    limits: Partial<HttpLimits> = {},
    clusterVersion?: number,
  ): Promise<JobCalls> {
    const calls = new JobCalls(await startNode(limits, {}, clusterVersion));
    for (const topic of ['orders', 'mails', 'failed'])
      await calls.node.group.run({ kind: 'create-topic', topic });
    await calls.ok('PATCH', 'topics/orders', { ...RETENTION, ...settings });
    return calls;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.node[Symbol.asyncDispose]();
  }

  /** Continues on an empty node with the same time. */
  async replaceNode(): Promise<void> {
    await using previous = this.node;
    this.node = await startNode();
    this.node.group.nowMs = previous.group.nowMs;
  }

  /** Returns the response body, which may be an error. */
  async send(method: string, path: string, body?: unknown, head?: object): Promise<Json> {
    return json((await this.node.call(method, `/v1/${path}`, body, head)).text);
  }

  /** Sends a request that must succeed, and then runs the background work that it has caused. */
  async ok(method: string, path: string, body?: unknown, head?: object): Promise<Json> {
    const { status, text } = await this.node.call(method, `/v1/${path}`, body, head);
    if (status >= 300 || text.includes('"ok":false'))
      throw new Error(`${method} ${path} failed: ${text}`);
    await this.advance(0);
    return json(text);
  }

  get(path: string, head?: object): Promise<Json> {
    return this.send('GET', path, undefined, head);
  }

  /** Returns the state of a job or a flow, or the error code. */
  async state(path: string, head?: object): Promise<unknown> {
    const { state, code } = await this.get(path, head);
    return state ?? code;
  }

  async advance(ms: number): Promise<void> {
    this.node.group.nowMs += ms;
    await this.node.group.run({ kind: 'advance' });
  }

  publish(fields: object = {}): Promise<Json> {
    return this.ok('POST', 'topics/orders/messages', { body: 'order', ...this.options, ...fields });
  }

  async receive(topic = 'orders', head?: object): Promise<DeliveryBody | undefined> {
    return (await new TopicCalls(this.node, topic).receive({ max: 1 }, head)).messages[0];
  }

  /** Leases the next job, which must be ready, and returns its token. */
  async lease(topic = 'orders', head?: object): Promise<string> {
    const delivery = await this.receive(topic, head);
    if (delivery === undefined) throw new Error(`Topic "${topic}" has no ready job.`);
    return delivery.token;
  }

  settle(action: string, token: string, fields: object = {}, topic = 'orders'): Promise<Json> {
    return this.ok('POST', `topics/${topic}/${action}`, { tokens: [token], ...fields });
  }

  /** Leases and acks the next job. */
  async complete(result: unknown, topic = 'orders'): Promise<void> {
    await this.settle('ack', await this.lease(topic), { result }, topic);
  }

  /** Leases and rejects the next job. */
  async fail(topic = 'orders'): Promise<void> {
    await this.settle('reject', await this.lease(topic), { reason: 'card declined' }, topic);
  }

  redrive(body: object = {}, topic = 'orders'): Promise<Json> {
    return this.ok('POST', `topics/${topic}/dead/redrive`, body);
  }

  record(
    token: string,
    steps: readonly object[],
    fields: object = {},
    head?: object,
  ): Promise<Json> {
    return this.send('POST', 'topics/orders/steps', { token, steps, ...fields }, head);
  }

  /** Appends the first values of a delivery to its job's output. */
  emit(token: string, values: readonly unknown[], topic = 'orders'): Promise<Json> {
    const events = values.map((value) => ({ value }));
    return this.ok('POST', `topics/${topic}/output`, { jobs: [{ token, offset: 0, events }] });
  }

  /** Sends a long poll, and resolves once it is waiting. */
  async wait(path: string, head?: object): Promise<{ readonly outcome: Promise<Json> }> {
    const { server } = this.node;
    const before = server.outcomeWaits;
    let early: Json | undefined;
    const outcome = this.get(`${path}?waitMs=55000`, head).then((body) => (early = body));
    await until(() => server.outcomeWaits > before || early !== undefined);
    if (early !== undefined) throw new Error(`The request did not wait: ${JSON.stringify(early)}`);
    return { outcome };
  }

  watch(path: string, head?: object): Promise<EventClient> {
    return EventClient.open(this.node.port, `/v1/${path}/watch`, head);
  }

  waitForMany(waits: readonly object[], head?: object): Promise<EventClient> {
    return EventClient.open(this.node.port, '/v1/waits', head, { waits });
  }
}
