import { createHash } from 'node:crypto';
import type { Delivery } from '@rrmq/queue';
import type { LaneReport, LeasedNow } from '@rrmq/queue/internal';

/** A lane is remembered for one to two of these periods. After that, only the leases know their requests. */
const GENERATION_MS = 10_000;

/** Maximum number of lanes that are remembered per period. */
const LANES_MAX = 20_000;

/** The lane's random ID, the number of this request, and the number of the last request whose response arrived. */
const PREFERENCE = /^([\w-]{32,64})\.(\d{1,15})\.(\d{1,15})$/;

/** The leases of a response. */
type SentLeases = LeasedNow | readonly Delivery[];

type Release = (topic: string, tokens: readonly Buffer[]) => void;

/** One receive request of a lane. */
export interface LaneRequest extends LaneReport {
  readonly lane: string;
  readonly topic: string;
  /** Whether the client has given up on the response. */
  isAbandoned: boolean;
  leases: LeasedNow | readonly Buffer[] | undefined;
}

/**
 * Releases the messages of responses that a client reports as lost. A connection that a gateway has forgotten still
 * accepts data, so only the client can tell. A lane is a series of receive requests that a client sends one at a time.
 *
 * This class handles the requests that this leader has seen, including those that are still waiting or arrive late. For all
 * others, see `QueueView.findLostLeases`.
 */
export class ReceiveLanes {
  readonly #release: Release;
  /** The latest request of each lane that was used in this period, and in the one before. */
  #recent = new Map<string, LaneRequest>();
  #older = new Map<string, LaneRequest>();
  #timer: NodeJS.Timeout | undefined;

  constructor(release: Release) {
    this.#release = release;
  }

  /** Registers a request by its `lane` preference. An invalid preference is ignored, as RFC 7240 requires. */
  open(topic: string, preference = ''): LaneRequest | undefined {
    const [, lane, sent, confirmed] = PREFERENCE.exec(preference) ?? [];
    if (lane === undefined) return undefined;
    const [number, received] = [Number(sent), Number(confirmed)];
    const previous = this.#recent.get(lane) ?? this.#older.get(lane);
    const id = previous?.id ?? createHash('sha256').update(lane).digest().readUIntLE(0, 6);
    const isAbandoned = number < (previous?.request ?? 0);
    const request = { lane, id, request: number, received, topic, isAbandoned, leases: undefined };
    if (isAbandoned) return request;
    // A proxy may repeat a request, in which case either response can be the one that arrives.
    if (previous !== undefined && previous.request < number && previous.request > received)
      this.#abandon(previous);
    this.keep(request);
    return request;
  }

  /** Remembers a request for another period. Returns `false` if the client has given up on it. */
  keep(request: LaneRequest): boolean {
    const { lane, isAbandoned } = request;
    if (isAbandoned) return false;
    if (this.#recent.size < LANES_MAX || this.#recent.has(lane)) this.#recent.set(lane, request);
    this.#timer ??= setInterval(() => this.#age(), GENERATION_MS).unref();
    return true;
  }

  /** Records the leases of a response. Only the tokens of deliveries are kept, because deliveries hold their bodies. */
  sent(request: LaneRequest, leases: SentLeases): void {
    request.leases = 'handles' in leases ? leases : leases.map(({ token }) => token);
    if (request.isAbandoned) this.#abandon(request);
  }

  /** Cancels the timer, which would keep the stopped node in memory. */
  stop(): void {
    clearInterval(this.#timer);
  }

  #abandon(request: LaneRequest): void {
    const { topic, leases = [] } = request;
    request.isAbandoned = true;
    request.leases = undefined;
    const tokens = 'handles' in leases ? leases.handles().map(({ token }) => token) : leases;
    if (tokens.length > 0) this.#release(topic, tokens);
  }

  #age(): void {
    this.#older = this.#recent;
    this.#recent = new Map();
    if (this.#older.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
