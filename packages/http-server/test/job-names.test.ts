import { describe, expect, it } from '@jest/globals';
import { JobNames, NODE_NAMES_MAX, TOPIC_NAMES_MAX } from '../src/observations/job-names.ts';

const HOUR_MS = 3_600_000;

/** Completes jobs with increasing sequences. */
class Traffic {
  readonly names = new JobNames(this);
  time = 1000 * HOUR_MS;
  #sequence = 0;

  complete(name: string, number = 1): void {
    this.#sequence += 1;
    this.names.complete({ name: `t${number}`, number }, name, this.#sequence, 1);
  }

  /** Completes jobs that each have another name. */
  flood(count: number, number = 1): void {
    for (let left = count; left > 0; left -= 1) this.complete(`job-${this.#sequence}`, number);
  }

  list = (number = 1) => this.names.listRecent(number, this.time);
  listNames = (number = 1) => this.list(number).map(({ name }) => name);
}

describe('job names', () => {
  it('with unique IDs stay within the limit and replace nothing, and every job is counted', () => {
    const traffic = new Traffic();
    traffic.flood(TOPIC_NAMES_MAX + 1);
    const first = traffic.listNames();
    traffic.flood(50_000);
    expect(traffic.listNames()).toEqual(first);
    expect(first).toHaveLength(TOPIC_NAMES_MAX + 1);
    expect(traffic.list().at(-1)).toMatchObject({ name: null, completed: 50_001 });
  });

  it('that recur take the place of an ID, even if they are rare', () => {
    const traffic = new Traffic();
    for (let round = 0; round < 4; round += 1) {
      traffic.flood(2000);
      traffic.complete('invoice');
    }
    expect(traffic.list()).toContainEqual(
      expect.objectContaining({ name: 'invoice', completed: 3 }),
    );
    expect(traffic.list().reduce((total, { completed }) => total + completed, 0)).toBe(8004);
  });

  it('do not recur through the retries of one job', () => {
    const traffic = new Traffic();
    traffic.flood(TOPIC_NAMES_MAX);
    for (let attempt = 0; attempt < 10; attempt += 1)
      traffic.names.fail({ name: 't1', number: 1 }, 'job-x', 'failed', 9999);
    expect(traffic.list().at(-1)).toMatchObject({ name: null, failed: 10 });
  });

  it('that are busy keep their place beside IDs that recur a few times', () => {
    const traffic = new Traffic();
    for (let round = 0; round < 5000; round += 1) {
      traffic.complete(`user-${round % 1000}`);
      if (round % 10 === 0) traffic.complete('invoice');
    }
    expect(traffic.list()).toContainEqual(
      expect.objectContaining({ name: 'invoice', completed: 500 }),
    );
  });

  it('stay within the limit of the node, which leaves room for a name in another topic', () => {
    const traffic = new Traffic();
    const topics = Array.from({ length: 30 }, (_, index) => index + 1);
    for (const number of topics) traffic.flood(TOPIC_NAMES_MAX, number);
    traffic.complete('invoice', 31);
    traffic.complete('invoice', 31);
    expect(traffic.listNames(31)).toEqual(['invoice', null]);
    const all = [...topics, 31].flatMap((number) => traffic.listNames(number));
    expect(all.filter((name) => name !== null)).toHaveLength(NODE_NAMES_MAX);
  });

  it('that are no longer used give way within hours', () => {
    const traffic = new Traffic();
    for (let job = 0; job < 100 * TOPIC_NAMES_MAX; job += 1)
      traffic.complete(`old-${job % TOPIC_NAMES_MAX}`);
    traffic.time += 8 * HOUR_MS;
    expect(traffic.list()).toEqual([]);
    traffic.complete('invoice');
    traffic.complete('invoice');
    expect(traffic.listNames()).toEqual(['invoice', null]);
  });

  it('count as other names beyond 128 characters', () => {
    const traffic = new Traffic();
    for (const name of ['x'.repeat(128), 'x'.repeat(129), 'other']) traffic.complete(name);
    expect(traffic.list()).toMatchObject([{ name: 'x'.repeat(128) }, { name: null, completed: 2 }]);
  });
});
