// Loads small nodes with large jobs and many pollers, while a follower installs a snapshot.
import { setTimeout as pause } from 'node:timers/promises';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import type { Actor } from './actor.ts';
import { isConnectionError } from './api.ts';
import { type Content, bodyOf, tagOf } from './bodies.ts';
import type { Nodes } from './nodes.ts';

const TOPIC = 'documents';
const params = { topic: TOPIC };

const LENGTHS = [100, 20_000, 200_000, 1_000_000, 1_000_000, 1_000_000] as const;
const POLLERS_PER_PROTOCOL = 12;

/** The log is compacted long before the topic has this many documents. */
const DOCUMENTS_MAX = 1_000;

interface SqsResponse {
  readonly Messages?: readonly { readonly Body: string; readonly ReceiptHandle: string }[];
}

class Documents {
  readonly #actor: Actor;
  readonly #nodes: Nodes;
  readonly #published = new Set<string>();
  /** The protocol that last delivered each document. */
  readonly #delivered = new Map<string, 'HTTP' | 'SQS'>();
  readonly #ackedAt = new Map<string, number>();
  #isPolling = true;

  constructor(actor: Actor, nodes: Nodes) {
    this.#actor = actor;
    this.#nodes = nodes;
  }

  /** Publishes until the given nodes have dropped the entries after `index` from their logs. */
  async fill(nodes: readonly number[], index: number): Promise<void> {
    const { api } = this.#actor.era;
    for (const node of nodes)
      while ((await api.read('getCluster', { node })).body.indexes.compacted <= index) {
        if (this.#published.size > DOCUMENTS_MAX) throw new Error('The log was not compacted.');
        await Promise.all(this.#actor.times(4, 8, () => this.#publish(node)));
      }
  }

  async drain(): Promise<void> {
    const { history } = this.#actor.era;
    const pollers = Array.from({ length: POLLERS_PER_PROTOCOL }, () => [
      this.#pollHttp(),
      this.#pollSqs(),
    ]);
    await Promise.all([this.#untilEmpty(), ...pollers.flat()]);
    for (const tag of this.#published)
      if (!this.#delivered.has(tag))
        history.violate('acknowledged publishes are accounted for', `${tag} was never delivered.`, [
          tag,
        ]);
    if (new Set(this.#delivered.values()).size < 2)
      history.violate('all pollers are served', 'Only one protocol has delivered documents.');
  }

  async #publish(node: number): Promise<void> {
    const tag = this.#actor.unique('job');
    const { era, random } = this.#actor;
    await era.api.ensure('publishMessages', {
      node,
      params,
      headers: { 'content-type': 'text/plain', 'idempotency-key': tag },
      body: Buffer.from(bodyOf(tag, random.pick(LENGTHS))),
    });
    this.#published.add(tag);
  }

  async #untilEmpty(): Promise<void> {
    const isEmpty = async () => {
      const { stats } = (await this.#actor.era.api.read('getTopic', { params })).body;
      return stats.acked === stats.published || pause(200, undefined);
    };
    await until('the documents are acked', isEmpty, 3 * PATIENCE_MS).finally(() => {
      this.#isPolling = false;
    });
  }

  /** Polls as a plain HTTP worker does, with its acks inside the next receive request. */
  async #pollHttp(): Promise<void> {
    const { era, random } = this.#actor;
    let held: { readonly tag: string; readonly token: string }[] = [];
    while (this.#isPolling) {
      const settle = held.length > 0 && { settle: { ack: held.map(({ token }) => token) } };
      const { body, sentAt } = await era.api.call('receive', {
        params,
        body: { max: random.pick([1, 3, 20]), waitMs: 1_000, ...settle },
        isRepeatable: true,
      });
      for (const [position, { tag }] of held.entries())
        if (body?.settled[position]?.ok === true) this.#ackedAt.set(tag, era.history.tick());
      held = (body?.messages ?? []).map((each) => ({
        tag: this.#check(each, 'HTTP', sentAt),
        token: each.token,
      }));
    }
  }

  async #pollSqs(): Promise<void> {
    const { era, random } = this.#actor;
    while (this.#isPolling) {
      const sentAt = era.history.tick();
      const request = { MaxNumberOfMessages: random.pick([1, 10]), WaitTimeSeconds: 1 };
      const { Messages = [] } = await this.#callSqs('ReceiveMessage', request);
      for (const { Body, ReceiptHandle } of Messages) {
        this.#check({ body: Body }, 'SQS', sentAt);
        // SQS also confirms the deletion of a stale handle, so a success proves no ack.
        await this.#callSqs('DeleteMessage', { ReceiptHandle });
      }
    }
  }

  /** Returns an empty response after a failure that an election can explain. */
  async #callSqs(action: string, fields: object): Promise<SqsResponse> {
    const { era, random } = this.#actor;
    const url = this.#nodes.cluster.url(random.between(0, 2));
    try {
      const response = await fetch(url, {
        method: 'POST',
        headers: {
          'content-type': 'application/x-amz-json-1.0',
          'x-amz-target': `AmazonSQS.${action}`,
        },
        body: JSON.stringify({ QueueUrl: `${url}/000000000000/${TOPIC}`, ...fields }),
      });
      const text = await response.text();
      const summary = `SQS ${action} -> ${response.status} ${text.slice(0, 300)}`;
      era.history.add(summary);
      if (response.ok) return JSON.parse(text) as SqsResponse;
      if (response.status < 500) era.history.violate('valid requests are accepted', summary);
    } catch (error) {
      if (!isConnectionError(error)) throw error;
    }
    return pause(100, {});
  }

  #check(content: Content, protocol: 'HTTP' | 'SQS', sentAt: number): string {
    const { history } = this.#actor.era;
    const tag = tagOf(content) ?? 'corrupt';
    if (!this.#published.has(tag))
      history.violate('bodies are intact', `${protocol} delivered the document ${tag}.`);
    if ((this.#ackedAt.get(tag) ?? Infinity) < sentAt)
      history.violate('acked jobs never return', `${protocol} delivered ${tag} again.`, [tag]);
    this.#delivered.set(tag, protocol);
    return tag;
  }
}

/** Fills a topic while a follower is down, and drains it while that follower catches up. */
export async function playDocuments(actor: Actor, nodes: Nodes): Promise<void> {
  const { api, history } = actor.era;
  const { cluster } = nodes;
  history.add('DOCUMENTS');
  await api.ensure('putTopic', { params, body: { leaseMs: 15_000, maxFailures: 'unlimited' } });
  const away = ((await cluster.leader()).index + actor.random.between(1, 2)) % 3;
  await nodes.kill([away]);
  const documents = new Documents(actor, nodes);
  const others = cluster.indexes.filter((node) => node !== away);
  await documents.fill(others, (await api.read('listTopics')).index);
  await nodes.start([away]);
  await documents.drain();
  await cluster.node(away).logged('snapshot-installed');
  await api.ensure('deleteTopic', { params }, 'unknown-topic');
}
