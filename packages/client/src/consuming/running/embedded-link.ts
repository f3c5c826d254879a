/**
 * Lets an embedded queue in this thread see what its clients are doing, so that it can move its clock safely. The queue
 * is a separate bundle, so the two meet at a registered symbol. Its side is `apps/node/src/embedded/local-clients.ts`.
 */
import type { ResumeTest } from '../../steps/execution-host.ts';

const QUEUES = Symbol.for('rrmq.embedded-queues.v1');
const RESUME_TESTS = Symbol.for('rrmq.resume-tests.v1');

export interface Activity {
  /** Whether a request is under way that must reach the queue before the clock moves. */
  readonly isSending: boolean;
  /** Time on the queue's clock until the next job timeout. */
  readonly timeoutInMs?: number;
  /** The leases that will not end before a job timeout. */
  readonly hung?: { readonly topic: string; readonly leases: number; readonly leaseMs: number };
}

interface Participant {
  /** Describes the current work. A handler that has run for `hangMs` of real time counts as hung. */
  inspect(hangMs: number): Activity;
  /** Called before the clock moves. Resolves to a function that is called afterwards with the distance. */
  prepareJump?(keepsLeases: boolean): Promise<(ms: number) => void>;
}

/** What each registry has for the URL of an embedded queue. */
interface Entries {
  readonly [QUEUES]: Set<Participant>;
  readonly [RESUME_TESTS]: ResumeTest;
}

function findByUrl<Name extends keyof Entries>(
  registry: Name,
  urls: readonly string[],
): Entries[Name] | undefined {
  const shared = globalThis as Record<symbol, Map<string, Entries[Name]> | undefined>;
  const queues = shared[registry];
  return urls
    .map((url) => queues?.get(url.replace('//localhost:', '//127.0.0.1:')))
    .find((each) => each !== undefined);
}

export const isEmbeddedQueue = (urls: readonly string[]): boolean =>
  findByUrl(QUEUES, urls) !== undefined;

export const findResumeTest = (urls: readonly string[]): ResumeTest | undefined =>
  findByUrl(RESUME_TESTS, urls);

/** Registers with the embedded queue at one of `urls`, if there is one. Returns a function that unregisters. */
export function joinEmbeddedQueue(urls: readonly string[], participant: Participant): () => void {
  const participants = findByUrl(QUEUES, urls);
  participants?.add(participant);
  return () => void participants?.delete(participant);
}
