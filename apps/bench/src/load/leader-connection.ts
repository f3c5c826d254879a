import { setTimeout as delay } from 'node:timers/promises';
import type { TopicInfo } from '@rrmq/client';
import { times } from '../figures.ts';
import { poll } from '../waiting.ts';
import { Connection, encodeRequest, isSuccess, NO_RESPONSE } from './connection.ts';

/** The client ports of a cluster's nodes, with the presumed leader first. */
export interface Ports {
  readonly ports: readonly number[];
}

/** Pseudo-status for a request that was not sent because the connection could not be opened. */
export const NOT_SENT = -1;

/** Response timeout. It exceeds the longest long poll plus the 30 seconds after which a node responds with a 504. */
const RESPONSE_MS_MAX = 90_000;
const RETRY_MS = 50;
/** Statuses after which a `/v1` request can be retried. */
const RETRYABLE = new Set([NOT_SENT, NO_RESPONSE, 307, 500, 503, 504, 507]);

/**
 * Builds a request to `/v1/topics/<path>`. The request tells followers not to forward it, because forwarding would
 * distort the measurement.
 */
export function topicRequest(method: string, path: string, body?: object, headers = {}): Buffer {
  const direct = { 'RRMQ-Forward': 'never', ...headers };
  return encodeRequest(`${method} /v1/topics/${path}`, body && JSON.stringify(body), direct);
}

/**
 * Sends requests to the leader one at a time. After a failure, the connection switches to the leader named in the
 * response. If no leader is named, the connection switches to the next node.
 */
export class LeaderConnection {
  readonly #cluster: Ports;
  readonly #onFailure: ((status: number) => void) | undefined;
  #port: number;
  #connection: Connection | undefined;

  constructor(cluster: Ports, onFailure?: (status: number) => void) {
    this.#cluster = cluster;
    this.#onFailure = onFailure;
    this.#port = cluster.ports[0] ?? 0;
  }

  /**
   * Sends a request once. A 404 does not count as a failure, because the leader returns 404 for a pop from an empty
   * topic.
   */
  async send(request: Buffer): Promise<{ status: number; body: string }> {
    if (this.#connection?.isOpen !== true) {
      this.#connection = await Connection.open(this.#port, RESPONSE_MS_MAX).catch(() => undefined);
    }
    const status = (await this.#connection?.send(request)) ?? NOT_SENT;
    const reply = status > NO_RESPONSE ? this.#connection?.response : undefined;
    if (!isSuccess(status) && status !== 404) await this.#switchNode(status, reply?.leaderPort);
    return { status, body: reply?.body ?? '' };
  }

  /**
   * Sends a `/v1` request once and returns the parsed response, or `undefined` after a retryable failure.
   * @throws {Error} If the failure is not retryable.
   */
  async attempt<Result>(request: Buffer): Promise<Result | undefined> {
    const { status, body } = await this.send(request);
    if (isSuccess(status)) return JSON.parse(body) as Result;
    if (RETRYABLE.has(status)) return undefined;
    throw new Error(`The request failed with status ${status}: ${body}`);
  }

  /** Retries a `/v1` request until it succeeds. The request may take effect more than once. */
  call<Result>(request: Buffer): Promise<Result> {
    return poll('a response from the leader', () => this.attempt<Result>(request), { everyMs: 0 });
  }

  [Symbol.dispose](): void {
    this.#connection?.close();
  }

  async #switchNode(status: number, leaderPort: number | undefined): Promise<void> {
    this.#onFailure?.(status);
    this.#connection?.close();
    const { ports } = this.#cluster;
    const hint = leaderPort === this.#port ? undefined : leaderPort;
    this.#port = hint ?? ports[(ports.indexOf(this.#port) + 1) % ports.length] ?? 0;
    if (hint === undefined || status !== 307) await delay(RETRY_MS);
  }
}

export type TopicStats = TopicInfo['stats'];

/** Reads a topic's statistics from the leader. */
export async function readStats(cluster: Ports, topic: string): Promise<TopicStats> {
  using leader = new LeaderConnection(cluster);
  return (await leader.call<TopicInfo>(topicRequest('GET', topic))).stats;
}

interface Backlog {
  readonly topic: string;
  readonly messages: number;
  /** Size of each body, including the quotes around the JSON string. */
  readonly messageBytes: number;
  readonly connections: number;
}

const PUBLISH_BATCH = 500;

/** Publishes identical bodies in batches, as fast as possible. */
export async function fillTopic(cluster: Ports, backlog: Backlog): Promise<void> {
  const message = { body: 'm'.repeat(Math.max(0, backlog.messageBytes - 2)) };
  const encode = (count: number) =>
    topicRequest('POST', `${backlog.topic}/messages`, { messages: times(count, () => message) });
  const fullBatch = encode(PUBLISH_BATCH);
  let left = backlog.messages;
  const publishRest = async () => {
    using leader = new LeaderConnection(cluster);
    while (left > 0) {
      const count = Math.min(left, PUBLISH_BATCH);
      left -= count;
      await leader.call(count === PUBLISH_BATCH ? fullBatch : encode(count));
    }
  };
  await Promise.all(times(backlog.connections, publishRest));
}
