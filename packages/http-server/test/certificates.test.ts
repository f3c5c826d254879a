import { describe, expect, it } from '@jest/globals';
import { pino } from 'pino';
import { ExpiryLog, findExpiry, toCertificateReports } from '../src/observations/certificates.ts';
import { JobCalls } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';

const DAY_MS = 86_400_000;

/** Returns a certificate with `leftDays` to go at time 0. */
const certificate = (leftDays: number, lifetimeDays: number) => ({
  validFromMs: (leftDays - lifetimeDays) * DAY_MS,
  validToMs: leftDays * DAY_MS,
});

describe('a certificate', () => {
  it.each([
    [31, 365, undefined],
    [29, 365, 'warning'],
    [2, 365, 'critical'],
    [-1, 365, 'critical'],
    [29, 90, undefined],
    [8, 90, 'warning'],
    [0.2, 1, undefined],
    [0.05, 1, 'warning'],
  ])('with %d of %d days left has the severity %s', (left, lifetime, severity) => {
    expect(findExpiry(1, [certificate(left, lifetime)], 0)?.severity).toBe(severity);
  });

  it('that is short-lived does not hide the expiry of its CA', () => {
    expect(findExpiry(2, [certificate(0.5, 1), certificate(20, 3650)], 0)?.summary).toBe(
      'A CA certificate of node 2 expires at 1970-01-21T00:00:00.000Z.',
    );
  });

  it('is logged once a day, and when it gets worse', () => {
    const hours: number[] = [];
    let hour = 0;
    const log = new ExpiryLog(pino({}, { write: () => void hours.push(hour) }));
    for (; hour < 120; hour++) {
      const nowMs = hour * 3_600_000;
      log.observe(findExpiry(1, [certificate(4.5, 365)], nowMs), nowMs);
    }
    expect(hours).toEqual([0, 24, 37, 61, 85, 108]);
  });

  it('is ignored if a peer reports it without valid times', () => {
    const valid = certificate(1, 2);
    expect(toCertificateReports([null, 1, { ...valid, validToMs: 1e99 }, valid])).toEqual([valid]);
  });

  it('appears in the probe, the metrics, and the problems', async () => {
    const certificates = () => [certificate(2, 1)];
    const info = { version: 'test', clusterId: 'c', clusterEpoch: 1, certificates };
    await using node = await startNode({}, { node: info });
    const read = async (path: string) => (await node.call('GET', path)).text;
    expect(await read('/readyz?verbose')).toMatch(/"ready":true.*"certificate","ok":false/);
    const metrics = await read('/metrics');
    expect(metrics).toContain('rrmq_certificate_expiry_timestamp_seconds{depth="0"} 172800\n');
    expect(metrics).toContain('rrmq_certificate_lifetime_seconds{depth="0"} 86400\n');

    const summary = 'The TLS certificate of node 1 expired at 1970-01-03T00:00:00.000Z.';
    expect(JSON.parse(await read('/v1/problems'))).toMatchObject({
      problems: [{ kind: 'certificate-expiring', summary, severity: 'critical', node: 1 }],
    });
  });
});

it('an invalid file is not a problem during the few seconds of a rotation', async () => {
  const info = { version: 'test', clusterId: 'c', clusterEpoch: 1, hasInvalidSecret: () => true };
  await using calls = new JobCalls(await startNode({}, { node: info }));
  const list = async () => (await calls.get('problems'))['problems'];
  expect(await list()).toEqual([]);
  await calls.advance(20_000);
  expect(await list()).toMatchObject([{ kind: 'secret-invalid', severity: 'warning', node: 1 }]);
});
