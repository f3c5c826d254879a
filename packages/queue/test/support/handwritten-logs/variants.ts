import type { Script, Settings } from '../script.ts';

/** Handwritten logs by name. Each starts with an empty topic `t`. */
export type Logs = Readonly<Record<string, (t: Script) => unknown>>;

/** Returns one log for each variant. Its name is `prefix`, followed by the name of the variant. */
export const forVariants = <Variant>(
  prefix: string,
  variants: Readonly<Record<string, Variant>>,
  play: (t: Script, variant: Variant) => unknown,
): Logs =>
  Object.fromEntries(
    Object.entries(variants).map(([name, each]) => [
      `${prefix} ${name}`,
      (t: Script) => play(t, each),
    ]),
  );

/** Leases the message `job` with the key `k`, and creates an empty topic `u` for its children. */
export function leaseJob(t: Script, settings: Settings = {}): void {
  t.update(settings);
  t.create('u');
  t.publish({ text: 'job', key: 'k' });
  t.receive();
}

export const settleIn = (t: Script, topic: string, action: 'ack' | 'reject', text: string) =>
  t.settle({ action, token: t.delivery(text).token }, topic);

/** Resumes a suspended job of topic `t` as its worker does, and keeps the new lease for later commands. */
export function resume(t: Script, text: string): void {
  const result = t.run({ kind: 'resume-job', topic: 't', token: t.delivery(text).token });
  if ('lease' in result && result.lease !== undefined)
    Object.assign(t.delivery(text), { token: result.lease.token });
}

/** Advances through every timer of the next `ms` milliseconds. */
export function runTimers(t: Script, ms: number): void {
  const end = t.at + ms;
  for (let due = t.nextDue(); due !== undefined && due <= end; due = t.nextDue())
    t.pass(Math.max(due - t.at, 0)).advance();
  t.at = end;
}
