/**
 * Remembers the cluster from which each topic's jobs have come. A server that starts without its
 * disk founds another cluster, which knows neither the topic nor the token. Its refusals must not
 * end a consumer or its jobs. Python has the same rules in `job_sources.py`.
 */
import { headers } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import type { RawReply } from './reply.ts';

const FOUNDING = headers.founding.toLowerCase();

/** Matches the requests of a worker, and captures their topic and their kind. */
const WORKER_PATH =
  /^\/v1\/topics\/([^/]+)\/(receive|settle|extend|progress|output|leases|steps|messages\/[^/]+\/(?:steps|children))/;

const REFUSALS = [401, 403, 404];

/** A client that has received from more topics forgets the oldest one. */
const TOPICS_MAX = 10_000;

export class JobSources {
  readonly #foundings = new Map<string, string>();
  /** The newest source stands in for that of a topic from which the client has not received yet. */
  #newest: string | undefined;

  /** Reads a response. Returns a retryable error if it is the refusal of another cluster. */
  observe(path: string, { status, url, headers: fields }: RawReply): RrmqError | undefined {
    const founding = fields[FOUNDING];
    if (typeof founding !== 'string') return undefined;
    // A consumer with shared slots receives only once this request has reported a job.
    if (path === '/v1/ready' && status === 200) this.#newest ??= founding;
    const [, topic, kind] = WORKER_PATH.exec(path) ?? [];
    if (topic === undefined) return undefined;
    // A paused topic responds with status 409, which also shows that the cluster has the topic.
    if (kind === 'receive' && (status === 200 || status === 409)) this.#note(topic, founding);
    const source = this.#foundings.get(topic) ?? this.#newest ?? founding;
    if (source === founding || !REFUSALS.includes(status)) return undefined;
    const text = `${url} is not the cluster that this client has received jobs from. Check that it has its data directory. If you have replaced the cluster, restart this worker.`;
    const details = { outcome: 'none', retryable: true, status, url } as const;
    return new RrmqError(text, { ...details, code: 'other-cluster' });
  }

  #note(topic: string, founding: string): void {
    this.#newest = founding;
    const [oldest = topic] = this.#foundings.set(topic, founding).keys();
    if (this.#foundings.size > TOPICS_MAX) this.#foundings.delete(oldest);
  }
}
