import { type V1Endpoint, type V1EndpointName, type V1ReplyOf, v1Endpoints } from '@rrmq/contract';
import type { SimRandom } from '@rrmq/raft/testing';
import type { Api, Outcome, Request } from './api.ts';
import { type History, brief } from './history.ts';
import { type Delivery, type KnownMessage, Ledger } from './ledger.ts';

export const TOPICS = ['orders', 'mails', 'failed', 'events/ü'] as const;

/** The only source whose subscriptions may have no filter. Other topics copy only messages with a `fan` attribute. */
export const BROADCAST_TOPIC = TOPICS[3];

/** Something that an actor does. */
export interface Action {
  /** How often the action runs in each round. */
  readonly weight: number;
  /** Whether the action can remove messages without naming them. */
  readonly isLossy?: true;
  readonly run: (actor: Actor) => Promise<unknown>;
}

export interface ClientToken {
  readonly id: string;
  readonly token: string;
  readonly scopes: readonly string[];
  revokedAt?: number;
}

/** A successful request with an idempotency key. */
interface Remembered {
  readonly name: V1EndpointName;
  readonly request: Request;
  readonly response: string;
  readonly sentAtMs: number;
}

/** Actors choose among this many recent items, which keeps them working on the same messages. */
const RECENT_MAX = 40;

/** Adds an item to a list of recent items. */
export function remember<T>(items: T[], item: T): void {
  if (items.push(item) > RECENT_MAX) items.shift();
}

/** The state that the actors share, from the creation of the topics until their deletion. */
export class Era {
  readonly api: Api;
  readonly history: History;
  readonly ledger: Ledger;
  /** In an era that is not lossy, nothing discards messages, so every single job can be accounted for. */
  readonly isLossy: boolean;
  /** Recent deliveries, some of which have been settled or have expired. */
  readonly held: Delivery[] = [];
  readonly messages: KnownMessage[] = [];
  readonly flows: string[] = [];
  /** The topics that may have had `dedupStrict`, with which a dedup ID stops naming its job. */
  readonly strictTopics = new Set<string>();
  readonly tokens: ClientToken[] = [];
  readonly remembered: Remembered[] = [];

  constructor(api: Api, history: History, isLossy: boolean) {
    this.api = api;
    this.history = history;
    this.ledger = new Ledger(history);
    this.isLossy = isLossy;
  }

  /** Forgets the IDs and tokens that a restore has invalidated. */
  forgetRecent(): void {
    for (const items of [this.held, this.messages, this.flows, this.tokens, this.remembered])
      items.length = 0;
  }
}

/** A client that makes random choices. */
export class Actor {
  readonly era: Era;
  readonly random: SimRandom;

  constructor(era: Era, random: SimRandom) {
    this.era = era;
    this.random = random;
  }

  topic(): string {
    return this.random.pick(TOPICS);
  }

  /**
   * Returns a topic to move jobs to. In a lossy era, the broadcast topic copies its dead letters, so it must get only
   * jobs that are allowed to have copies.
   */
  target(except?: string): string {
    const excluded = [except, this.era.isLossy && BROADCAST_TOPIC];
    return this.oneOf(TOPICS.filter((each) => !excluded.includes(each))) ?? TOPICS[0];
  }

  /** Returns a name that is unique in the run. */
  unique(prefix: string): string {
    return `${prefix}-${this.era.history.tick()}`;
  }

  oneOf<T>(items: readonly T[]): T | undefined {
    return items[this.random.between(0, items.length - 1)];
  }

  /** Returns the fields with the given probability, for spreading into an object. */
  maybe<T extends object>(probability: number, fields: T): T | undefined {
    return this.random.chance(probability) ? fields : undefined;
  }

  times<T>(from: number, through: number, make: (index: number) => T): T[] {
    return Array.from({ length: this.random.between(from, through) }, (_, index) => make(index));
  }

  /** Sends a request, sometimes with an idempotency key and sometimes with a scoped token. */
  async call<Name extends V1EndpointName, Body = V1ReplyOf<Name>>(
    name: Name,
    plain: Request = {},
  ): Promise<Outcome<Body>> {
    const { api, tokens, remembered } = this.era;
    const { parameters, access }: V1Endpoint = v1Endpoints[name];
    const hasKey =
      parameters?.includes('idempotencyKey') === true &&
      plain.isRepeatable === undefined &&
      plain.query?.['dryRun'] === undefined &&
      this.random.chance(0.5);
    const headers = { ...plain.headers, ...(hasKey && { 'idempotency-key': this.unique('key') }) };
    const client = access !== 'admin' && this.random.chance(0.1) ? this.oneOf(tokens) : undefined;
    const request = { ...plain, headers };
    const sentAtMs = performance.now();
    const outcome = await api.call<Name, Body>(name, {
      ...request,
      ...(client && { token: client.token }),
    });
    if (outcome.body === undefined) return outcome;
    if (client !== undefined) this.#checkAccess(name, request, client, outcome.sentAt);
    const response = brief(outcome.body);
    // Repeating an unfinished purge waits for its final response. A scoped token has its own keys, and may be revoked by then.
    if (hasKey && client === undefined && !response.includes('"goesOn":true'))
      remember(remembered, { name, request, response, sentAtMs });
    return outcome;
  }

  #checkAccess(
    name: V1EndpointName,
    { params }: Request,
    client: ClientToken,
    sentAt: number,
  ): void {
    const { access, method } = v1Endpoints[name];
    const { id, scopes, revokedAt = Infinity } = client;
    const { history } = this.era;
    // A follower can serve a read before it has applied the revocation.
    if (method !== 'GET' && revokedAt < sentAt)
      history.violate('a revoked token is refused', `Token ${id} was accepted by ${name}.`);
    const topic = params?.['topic'];
    if (topic === undefined || !['publish', 'read', 'receive', 'manage'].includes(access)) return;
    const kinds = access === 'read' ? ['read', 'receive'] : [access];
    if (!kinds.some((kind) => scopes.includes(`${kind}:${topic}`) || scopes.includes(`${kind}:*`)))
      history.violate(
        'a token stays in its scopes',
        `${name} on "${topic}" accepted ${brief(scopes)}.`,
      );
  }
}
