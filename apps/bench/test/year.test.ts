import { describe, expect, it } from '@jest/globals';
import {
  checkDay,
  checkEmptyServer,
  checkIncident,
  type Day,
  type Notice,
} from '../src/year/checks.ts';

const outage = { title: 'Outage', firstDay: 5, lastDay: 6, kinds: ['backup-failing'] } as const;
const healthy: Day = { day: 1, memoryMib: 150, liveMib: 2, storeMib: 8, logMib: 400, notices: [] };

const notice = (kind: string, status: 'firing' | 'resolved' = 'firing'): Notice => ({
  text: kind,
  problems: [{ kind, status }],
});
const start = { ...healthy, day: 5, notices: [notice('backup-failing')] };
const end = { ...healthy, day: 6, notices: [notice('backup-failing', 'resolved')] };

describe('the checks of a simulated year', () => {
  it('accept a healthy day, a backlog and a reported incident', () => {
    const days = [healthy, { ...healthy, liveMib: 70, storeMib: 140 }, start, end];
    expect(days.flatMap((day) => checkDay(day, [outage]))).toEqual([]);
    expect(checkIncident(outage, days)).toEqual([]);
  });

  it.each<[string, Partial<Day>, string]>([
    ['memory above the budget', { memoryMib: 257 }, 'Private memory took 257 MiB'],
    ['unknown memory', { memoryMib: NaN }, 'could not be measured'],
    ['a state file that has not shrunk', { storeMib: 140 }, 'The state file took 140 MiB'],
    ['a log that keeps growing', { logMib: 600 }, 'The log took 600 MiB'],
    ['a notice on a healthy day', { ...start, day: 7 }, 'not planned'],
    ['another problem during an incident', { day: 5, notices: [notice('disk-low')] }, 'disk-low'],
  ])('reject %s', (_, change, failure) => {
    expect(checkDay({ ...healthy, ...change }, [outage])).toEqual([
      expect.stringContaining(failure),
    ]);
  });

  it('reject an incident whose start or end was not reported', () => {
    expect(checkIncident(outage, [end])).toEqual([expect.stringContaining('as firing')]);
    expect(checkIncident(outage, [start])).toEqual([expect.stringContaining('as resolved')]);
  });

  it('require only the start of a problem that a restart ends', () => {
    const kinds = ['backup-failing', 'restore-from-set'] as const;
    const incident = { ...outage, kinds, endedByRestart: ['restore-from-set'] };
    const leftover = { ...end, notices: [notice('restore-from-set')] };
    expect(checkIncident(incident, [start, end, leftover])).toEqual([]);
    expect(checkIncident(incident, [start, end])).toEqual([
      'Outage: No notice reported "restore-from-set" as firing.',
    ]);
  });

  it.each<[string, number, string, string[]]>([
    ['accept an empty server that is closed and has said so', 401, 'started-empty', []],
    ['reject an empty server that serves anybody', 200, 'started-empty', ['got status 200']],
    ['reject an empty server that has not said so', 401, 'disk-low', ['"started-empty" as firing']],
  ])('%s', (_, code, kind, failures) => {
    expect(checkEmptyServer({ '/topic': code }, [notice(kind)])).toEqual(
      failures.map((text) => expect.stringContaining(text)),
    );
  });
});
