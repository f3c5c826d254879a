/** Waits for changes to the steps of the jobs that a worker holds. The jobs of a topic share long polls. */
import type { StepChangesBody } from '@rrmq/contract';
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

const batchers = new WeakMap<ApiCaller, JobBatcher<Polled>>();

function createBatcher(api: ApiCaller): JobBatcher<Polled> {
  let polls = 0;
  return new JobBatcher(async (topic, items) => {
    const waitMs = polls < POLLS_MAX ? POLL_MS_MAX : 0;
    if (waitMs === 0) await delay(CROWDED_PAUSE_MS);
    const text = `{"jobs":[${items.join(',')}],"waitMs":${waitMs}}`;
    polls += Math.sign(waitMs);
    try {
      const request = { name: 'getStepChanges', topic, text } as const;
      const { jobs } = await sendStepRequest(api, request, 'jobs', waitMs);
      const changed = new Map(jobs.map(({ id, changes }) => [id, changes]));
      const ids = items.map((item) => (JSON.parse(item) as { id: string }).id);
      return ids.map((id) => (changed.has(id) ? changed.get(id) : 'unchanged'));
    } finally {
      polls -= Math.sign(waitMs);
    }
  });
}

/** Waits up to a second for a change. Resolves to `undefined` if the caller must list the steps to learn more. */
export function pollChanges(
  { api, topic }: JobParts,
  id: string,
  afterRevision: number,
): Promise<Polled | undefined> {
  const batcher = batchers.get(api) ?? createBatcher(api);
  batchers.set(api, batcher);
  return batcher.add(topic, JSON.stringify({ id, afterRevision }));
}
