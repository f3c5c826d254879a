// Builds random families of jobs through `/v1`, and finds out what an operation did to them by listing every topic.
import { v1Endpoints } from '@rrmq/contract';
import type { PeekedBody } from '@rrmq/contract/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import type { JobCalls } from './job-calls.ts';

/** `failed` is the dead-letter topic, and also has jobs of its own. */
export const TOPICS = ['orders', 'mails', 'failed'] as const;
export const KEYS = ['ann', 'bob'] as const;
export const REASONS = ['card declined', 'out of stock'] as const;

export type ListedJob = PeekedBody & { readonly topic: string };

/** Runs all background work that is due. */
export async function settle({ node: { group } }: JobCalls): Promise<void> {
  while ((group.machine.nextDue() ?? Infinity) <= group.nowMs) await group.run({ kind: 'advance' });
}

/** Returns the unfinished jobs by their bodies, which are unique. */
export async function listJobs(t: JobCalls): Promise<Map<unknown, ListedJob>> {
  const jobs = new Map<unknown, ListedJob>();
  for (const topic of TOPICS) {
    const page = await t.get(`topics/${topic}/messages?state=all&limit=1000`);
    if (page['code'] === 'unknown-topic') continue;
    for (const job of v1Endpoints.peekMessages.replies[200].parse(page).messages)
      jobs.set(job.body, { ...job, topic });
  }
  return jobs;
}

export async function createFamilies(t: JobCalls, random: SimRandom): Promise<void> {
  let count = 0;
  const message = () => ({
    body: (count += 1),
    ...(random.chance(0.6) && { key: random.pick(KEYS) }),
  });
  for (const topic of TOPICS) {
    const parks = topic !== 'failed' && random.chance(0.5);
    await t.ok('PATCH', `topics/${topic}`, {
      leaseMs: 3_600_000,
      keys: { concurrency: 1000 },
      ...(parks && { deadLetterTo: { topic: 'failed' } }),
    });
    await t.ok('POST', `topics/${topic}/messages`, { messages: [message(), message(), message()] });
    const names = ['a', 'b', 'c', 'd', 'e'];
    const messages = names.map((name, index) => {
      const after = names.slice(0, index).filter(() => random.chance(0.5));
      return {
        name,
        topic: random.pick(TOPICS),
        ...message(),
        after,
        runAnyway: after.length > 0 && random.chance(0.1),
      };
    });
    await t.ok('POST', 'flows', { messages });
  }
  const failureRate = random.pick([0.3, 0.9]);
  /** Lets the ready jobs call children, works on those children, and then ends some of the parents. */
  async function work(depth: number): Promise<void> {
    const leased = [];
    for (const topic of TOPICS) {
      const reply = await t.ok('POST', `topics/${topic}/receive`, {
        max: random.between(2, 8),
        waitMs: 0,
      });
      for (const { token } of v1Endpoints.receive.replies[200].parse(reply).messages)
        leased.push({ topic, token });
    }
    const running = [];
    for (const { topic, token } of leased) {
      const steps = Array.from(
        { length: random.chance(0.5 - depth / 8) ? random.between(1, 3) : 0 },
        (_, index) => ({
          name: `child-${index}`,
          kind: 'call',
          message: { topic: random.pick(TOPICS), ...message() },
        }),
      );
      const suspend = steps.length > 0 && random.chance(0.15);
      if (steps.length > 0) await t.ok('POST', `topics/${topic}/steps`, { token, steps, suspend });
      if (!suspend) running.push({ topic, token });
    }
    if (depth < 2) await work(depth + 1);
    for (const { topic, token } of running) {
      if (random.chance(failureRate))
        await t.settle('reject', token, { reason: random.pick(REASONS) }, topic);
      else if (random.chance(0.6))
        await t.settle(random.pick(['ack', 'release']), token, {}, topic);
    }
  }
  await work(0);
  await t.advance(1000);
  await settle(t);
}
