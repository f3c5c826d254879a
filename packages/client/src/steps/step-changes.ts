/** Waits for changes to the steps of the jobs that a worker holds. The jobs of a topic share long polls. */
import type { StepChangesBody } from '@rrmq/contract/internal';
import type { JobParts } from '../handlers/job.ts';
import { delay } from '../platform/delay.ts';
import { LONG_POLLS_MAX } from '../platform/runtime.ts';
import { type ApiCaller, POLL_MS_MAX } from '../transport/api-caller.ts';
import { JobBatcher } from '../transport/job-batcher.ts';
import { sendStepRequest } from './step-requests.ts';

/** Maximum number of long polls in flight. The other connections stay free for other calls. */
const POLLS_MAX = Math.ceil(LONG_POLLS_MAX / 4);

/** The pause before a request that does not wait, because all long polls are in use. */
const CROWDED_PAUSE_MS = 50;

/** The pause before a job lists its steps instead, because a node or a proxy has refused the long poll. */
export const LIST_PAUSE_MS = 200;

type Polled = StepChangesBody | 'unchanged';

class ChangePoller {
  readonly #api: ApiCaller;
  readonly #batcher = new JobBatcher((topic, items) => this.#send(topic, items));
  #longPolls = 0;
  /** The jobs that find no free long poll share this pause, so that they also share their requests. */
  #pause: Promise<void> | undefined;

  constructor(api: ApiCaller) {
    this.#api = api;
  }

  async poll(topic: string, id: string, afterRevision: number): Promise<Polled | undefined> {
    if (this.#longPolls >= POLLS_MAX)
      await (this.#pause ??= delay(CROWDED_PAUSE_MS).finally(() => (this.#pause = undefined)));
    return this.#batcher.add(topic, JSON.stringify({ id, afterRevision }));
  }

  async #send(topic: string, items: readonly string[]): Promise<(Polled | undefined)[]> {
    const waitMs = this.#longPolls < POLLS_MAX ? POLL_MS_MAX : 0;
    const text = `{"jobs":[${items.join(',')}],"waitMs":${waitMs},"withChildren":true}`;
    this.#longPolls += Math.sign(waitMs);
    try {
      const request = { name: 'getStepChanges', topic, text } as const;
      const { jobs } = await sendStepRequest(this.#api, request, 'jobs', waitMs);
      const changed = new Map(jobs.map(({ id, changes }) => [id, changes]));
      const ids = items.map((item) => (JSON.parse(item) as { id: string }).id);
      return ids.map((id) => (changed.has(id) ? changed.get(id) : 'unchanged'));
    } catch (error) {
      if (this.#api.pending.closing.aborted) return items.map(() => 'unchanged');
      throw error;
    } finally {
      this.#longPolls -= Math.sign(waitMs);
    }
  }
}

const pollers = new WeakMap<ApiCaller, ChangePoller>();

/** Waits up to a second for a change. Resolves to `undefined` if the caller must list the steps to learn more. */
export function pollChanges(
  { api, topic }: JobParts,
  id: string,
  afterRevision: number,
): Promise<Polled | undefined> {
  const poller = pollers.get(api) ?? new ChangePoller(api);
  pollers.set(api, poller);
  return poller.poll(topic, id, afterRevision);
}
