import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { v1Endpoints } from '@rrmq/contract';
import { errorOf } from './support/fixture.ts';
import { V1Node, json, problem } from './support/v1-node.ts';

const cluster = v1Endpoints.getCluster.examples[0].answer;
const schedule = v1Endpoints.getSchedule.examples[0].answer;
const subscription = v1Endpoints.subscribe.examples[0].answer;
const wanted = { topic: 't', everyMs: 1000, message: { body: 1 } };
const ifMatch = { etag: '"old"' };

describe('a conditional change whose response was lost', () => {
  /** Drops the response to the first change and rejects the retry. A dry run returns `dryEtag`. */
  function losing(dryEtag: string): Promise<V1Node> {
    let isLost = false;
    return V1Node.start(({ call }, response) => {
      if (call === 'GET /v1/cluster') return json(response, 200, cluster);
      if (call.includes('dryRun')) return json(response, 200, { ...schedule, etag: dryEtag });
      if (call.startsWith('GET /v1/schedules')) return json(response, 200, schedule);
      if (call.startsWith('GET'))
        return json(response, 200, { sources: [subscription], subscribers: [] });
      isLost = !isLost;
      return isLost ? void response.socket?.destroy() : problem(response, 'version-mismatch');
    });
  }

  it('succeeds if the current definition is the one that was sent', async () => {
    await using node = await losing(schedule.etag);
    await using client = connect(node.url, { retryDelayMs: 1 });
    expect(await client.schedules.put('s', wanted, { ifMatch })).toMatchObject({
      etag: schedule.etag,
    });
    const same = { filter: { country: ['de', 'at'] }, whenFull: 'dead-letter' as const, ifMatch };
    expect(await client.topics.subscribe('mails', 'orders', same)).toEqual(subscription);
  });

  it('fails if another change came first', async () => {
    await using node = await losing('"other"');
    await using client = connect(node.url, { retryDelayMs: 1 });
    const mismatch = { code: 'version-mismatch', outcome: 'unknown' };
    expect(await errorOf(client.schedules.put('s', wanted, { ifMatch }))).toMatchObject(mismatch);
    expect(await errorOf(client.topics.subscribe('mails', 'orders', { ifMatch }))).toMatchObject(
      mismatch,
    );
  });
});
