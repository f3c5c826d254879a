import { expect, it } from '@jest/globals';
import { CHILD_DIGEST_BYTES } from '../../src/limits.ts';
import { type Script, describeRules } from '../support/script.ts';
import { withLeasedJob } from '../support/step-updates.ts';

const TOTAL = 3;
const fill = (name: string): Buffer => Buffer.alloc(TOTAL * CHILD_DIGEST_BYTES, name);

function announce(t: Script, name?: string, replace?: true) {
  const digests = name && { each: fill(name), ordered: name, unordered: 'set' };
  const children = { topic: 'u', total: TOTAL, settle: false, largestBytes: 0 };
  const given = digests && { digests: { ...digests, ...(replace && { replace }) } };
  return t.record('job', [{ kind: 'calls', name: 'all', children: { ...children, ...given } }]);
}

const readDigests = (t: Script) => [
  t.flows.step(1, 1)?.children?.digests?.ordered,
  t.flows.childDigests(1, 1),
];

describeRules('the digests of a calls step', (start) => {
  const leased = withLeasedJob(start);

  it('are stored before the first child, and stay if an update repeats or omits them', async () => {
    const t = await leased();
    for (const name of ['a', 'a', undefined]) {
      expect(announce(t, name)).toMatchObject({ ok: true });
      expect(readDigests(t)).toEqual(['a', fill('a')]);
    }
  });

  it('change only if an update asks for that', async () => {
    const t = await leased();
    announce(t, 'a');
    expect(announce(t, 'b')).toMatchObject({ code: 'step-conflict', step: 'all' });
    expect(readDigests(t)).toEqual(['a', fill('a')]);
    expect(announce(t, 'b', true)).toMatchObject({ ok: true });
    expect(readDigests(t)).toEqual(['b', fill('b')]);
  });

  it('are never added to a step that was recorded without them', async () => {
    const t = await leased();
    announce(t);
    expect(announce(t, 'a', true)).toMatchObject({ ok: true });
    expect(readDigests(t)).toEqual([undefined, undefined]);
  });

  it('are forgotten by a redrive from their step', async () => {
    const t = await leased();
    announce(t, 'a');
    t.settle({ action: 'reject', token: t.delivery('job').token, reason: 'bad' });
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'all' });
    while ((t.nextDue() ?? Infinity) <= t.at) t.advance();
    expect(readDigests(t)).toEqual([undefined, undefined]);
    t.receive(1);
    expect(announce(t, 'b')).toMatchObject({ ok: true });
    expect(readDigests(t)).toEqual(['b', fill('b')]);
  });
});
