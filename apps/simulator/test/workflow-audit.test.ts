import { describe, expect, it } from '@jest/globals';
import {
  type Command,
  MemoryStoreHost,
  QueueMachine,
  type TopicSettings,
  VERSION_MAX,
  defaultTopicSettings,
  encodeCommand,
} from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { Audit } from '../src/audit/audit.ts';
import { Coverage } from '../src/coverage.ts';

/** The state machine applies `command`, but the audit sees `reported` instead if it is set. */
interface Entry {
  readonly command: Command;
  readonly reported?: Command;
  readonly at?: number;
  /** If set, the entry before the command moves log time forward in this way. */
  readonly step?: 'clocks' | 'no-op' | 'election';
}

async function audited(log: readonly Entry[]): Promise<void> {
  const machine = new QueueMachine({ host: new MemoryStoreHost() });
  await machine.open(1);
  const audit = new Audit((error) => {
    throw error;
  }, new Coverage());
  const entries: Entry[] = [{ command: { kind: 'raise-version', version: VERSION_MAX } }, ...log];
  for (const [position, { command, reported = command, at = 0, step }] of entries.entries()) {
    const [index, time] = [logIndex(2 * position + 2), logTime(at)];
    const before = { index: logIndex(index - 1), at: time };
    if (step === 'clocks') audit.clocksSet({ ...before, steppedMs: at, aheadMs: 0 });
    else if (step !== undefined) audit.termStarted({ ...before, gapMs: at }, step === 'no-op');
    const result = machine.apply(encodeCommand(command), time, index);
    audit.applied(machine, { index, at: time, command: encodeCommand(reported), result });
  }
}

const contentOf = (body: string) => ({ contentType: '', body: Buffer.from(body) });
const create = (topic: string, settings: Partial<TopicSettings> = {}): Command => ({
  kind: 'create-topic',
  topic,
  settings: { ...defaultTopicSettings, ...settings },
});
const keys = (concurrency: number) => ({ ...defaultKeySettings, concurrency });
const messages = ['a', 'b', 'c'].map((body) => ({ ...contentOf(body), key: 'k' }));
const publish: Entry = { command: { kind: 'publish', topic: 't', producer: undefined, messages } };
const secret = Buffer.from('sixteen bytes ..');
const receive: Entry = { command: { kind: 'receive', topic: 't', max: 3, settle: [], secret } };
const rate = { limit: 1, periodMs: 1_000, burst: 2 };

const limited = (settings: Partial<TopicSettings>): Entry[] => [
  {
    command: create('t', { keys: keys(3) }),
    reported: create('t', { keys: keys(3), ...settings }),
  },
  publish,
  receive,
];

const change = (body: string): Command => ({
  kind: 'change-message',
  topic: 't',
  topicNumber: 1,
  sequence: 1,
  content: contentOf(body),
});

const subscribe = (filter: { name: string; values: string[] }[]): Command => ({
  kind: 'subscribe',
  topic: 'u',
  source: 't',
  filter,
  whenFull: 'refuse',
});
const [ALL, NONE] = [subscribe([]), subscribe([{ name: 'color', values: ['red'] }])];
const topics: Entry[] = [{ command: create('t') }, { command: create('u') }];

/** Returns a log in which the leader plans the first run of a schedule that is due every second, starting at 1,000 ms. */
function planned(at: number, nextAt: number, isMissed = false): Entry[] {
  const put = { name: 's', topic: 't', timing: { everyMs: 1_000 }, catchUp: true, nextAt: 1_000 };
  const due = [{ name: 's', version: 1, dueAt: 1_000, isMissed, nextAt }];
  return [
    ...topics,
    { command: { kind: 'put-schedule', ...put, message: contentOf('a') } },
    { command: { kind: 'advance-schedules', due }, at },
  ];
}

/** Returns a log in which log time moves forward between the plan of a run and its entry. */
const plannedBefore = (step: Required<Entry>['step']): Entry[] =>
  planned(2_500, 3_000).map((entry) => (entry.at === undefined ? entry : { ...entry, step }));

describe('the workflow audit', () => {
  it.each<[string, Entry[]]>([
    ['deliveries within the limits', limited({})],
    ['a message change', [...topics, publish, { command: change('z') }, receive]],
    ['fan-out copies', [...topics, { command: ALL }, publish]],
    ['an on-time schedule run', planned(1_050, 2_000)],
    ['one late run after an outage', planned(9_500, 10_000)],
    ['a run that was planned before the clocks were set', plannedBefore('clocks')],
    ['a run that was planned before a no-op stepped log time', plannedBefore('no-op')],
  ])('accepts %s', async (_, log) => {
    await expect(audited(log)).resolves.toBeUndefined();
  });

  it.each<[string, Entry[]]>([
    ['while message 2 and message 3 blocked that key', limited({ keys: keys(2) })],
    ['3 messages are leased, but the limit is 2', limited({ concurrency: 2 })],
    ['the topic had 3 deliveries in 0 ms', limited({ rate })],
    [
      'the topic had 3 deliveries in 50 ms',
      [
        {
          command: create('t', { keys: keys(3), rate: { limit: 4, periodMs: 100, burst: 2 } }),
          reported: create('t', { keys: keys(3), rate: { limit: 2, periodMs: 100, burst: 2 } }),
        },
        publish,
        receive,
        { ...receive, at: 50 },
      ],
    ],
    ['key k had 3 deliveries in 0 ms', limited({ keys: { ...keys(3), rate } })],
    [
      'a body that does not match the last change',
      [...topics, publish, { command: change('y'), reported: change('z') }, receive],
    ],
    ['the last sequence of u is 0', [...topics, { command: NONE, reported: ALL }, publish]],
    ['the last sequence of u is 3', [...topics, { command: ALL, reported: NONE }, publish]],
    ['which is not an outage, but skipped a run', planned(2_500, 3_000)],
    ['but skipped a run', plannedBefore('election')],
    ['planned a second late run', planned(9_500, 2_000)],
    ['skipped a run after the outage', planned(9_500, 11_000)],
    ['not one of its run times', planned(1_050, 2_050)],
    ['although catch-up is enabled', planned(9_500, 10_000, true)],
  ])('reports "%s"', async (words, log) => {
    await expect(audited(log)).rejects.toThrow(words);
  });
});
