// Builds the updates and signals of a durable job that is message 1 of topic `t` and owns flow 1.
import type { NewMessage } from '@rrmq/queue';
import type { StepUpdate } from '@rrmq/queue/internal';
import type { Script, Settings, Start } from './script.ts';

export const JOB = { topic: 't', topicNumber: 1 };
export const SUSPEND = { suspend: true } as const;
export const ORDERED = { ordered: true } as const;
export const APPROVAL: StepUpdate = { kind: 'signal', name: 'ok', durationMs: 5000 };

export const step = (name: string, result = '1'): StepUpdate => ({
  kind: 'run',
  name,
  result: Buffer.from(result),
});

export const call = (name: string, fields: Partial<NewMessage> = {}, topic = 'u'): StepUpdate => ({
  kind: 'call',
  name,
  child: { topic, message: { contentType: '', body: name, ...fields } },
});

export const failed = (kind: 'run' | 'call', name: string, isCaught: boolean): StepUpdate => ({
  kind,
  name,
  failure: { error: '{}', reason: 'failed', isCaught },
});

/** Reports a failed try of a function, which runs again after a backoff. */
export const retried = (name: string, inMs: number): StepUpdate => ({
  ...failed('run', name, false),
  retry: { inMs },
});

export const signal = (t: Script, payload = '1', name = 'ok', sequence = 1) =>
  t.run({ kind: 'signal', ...JOB, sequence, name, payload: Buffer.from(payload) });

export const resultOf = (t: Script, position: number) => t.flows.result(1, position)?.toString();

export const durableOf = (t: Script, position = 1) => t.flows.step(1, position)?.durable;

/** Returns the names of the job's steps, in the order of their positions. */
export const namesOf = (t: Script) =>
  t.flows
    .positions(1)
    .slice(1)
    .map((position) => t.flows.step(1, position)?.name);

export function settleChild(t: Script, action: 'ack' | 'reject'): void {
  const [text = ''] = t.receive(1, { topic: 'u' });
  t.settle({ action, token: t.delivery(text).token }, 'u');
}

/** Returns a function that starts a script with the leased job, and an empty topic `u` for its children. */
export const withLeasedJob =
  (start: Start) =>
  async (settings?: Settings, version?: number): Promise<Script> => {
    const t = await start(settings, version);
    t.create('u');
    t.publish({ text: 'job', key: 'k' });
    t.receive();
    return t;
  };
