import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const shop = fileURLToPath(new URL('../../../../examples/shop.mjs', import.meta.url));

describe('the shop in examples', () => {
  it('processes orders, emails, reminders and the report', async () => {
    await using cluster = await TestCluster.start(1, STEADY_LEADER);
    const options = { env: { RRMQ_URL: cluster.urls.join(',') }, timeout: PATIENCE_MS };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [shop], options);
    const lines = (start: string) => stdout.split('\n').filter((line) => line.startsWith(start));

    expect(stderr).toBe('');
    expect(lines('order: ada')).toEqual([
      'order: ada failed: Error: the bank did not respond',
      'order: ada paid for kettle',
      'order: ada paid for tea',
    ]);
    expect(lines('mail:').toSorted()).toEqual([
      'mail: ada, we got your kettle order',
      'mail: ada, we got your tea order',
      'mail: alan, we got your piano order',
    ]);
    expect(lines('reminder:')).toEqual(['reminder: grace, only one lamp is left']);
    expect(lines('report:').at(-1)).toBe('report: 5 orders, 345 euros');

    const client = connect(cluster.urls);
    try {
      expect((await client.topics.get('shop.orders')).stats.dead).toBe(1);
      expect((await client.topics.get('shop.reminders')).stats.delayed).toBe(0);
      expect((await client.schedules.get('shop.nightly-report')).next).toHaveLength(10);
    } finally {
      await client.close();
    }
  });

  it('has at most 150 lines', () => {
    expect(readFileSync(shop, 'utf8').trimEnd().split('\n').length).toBeLessThanOrEqual(150);
  });
});
