import { expect, it } from '@jest/globals';
import { describeRules, receiveOf } from '../support/script.ts';

const MALFORMED = { ok: false, code: 'malformed-command' };

describeRules('prefetching', (start) => {
  it('requeues a prefetched message without a failure when its lease expires', async () => {
    const script = await start({ leaseMs: 1001, maxFailures: 1 });
    script.publish('started', 'prefetched', { text: 'keyed', key: 'k' });
    script.receive(1);
    script.receive(2, { prefetch: true });
    script.pass(1001).advance();
    expect(script.states()).toEqual({ started: 'dead', prefetched: 'ready', keyed: 'ready' });
    expect(script.stats()).toMatchObject({ failed: 1 });
  });

  it('counts a failure once an extension without the flag has marked the message as started', async () => {
    const script = await start({ leaseMs: 1000, maxFailures: 1 });
    script.publish('started', 'waiting');
    script.receive(2, { prefetch: true });
    script.extend('started');
    script.settle({ action: 'extend', token: script.delivery('waiting').token, prefetch: true });
    script.pass(1000).advance();
    expect(script.states()).toEqual({ started: 'dead', waiting: 'ready' });
  });

  it('rejects the flag and long reasons below version 6, as the older releases do', async () => {
    const script = await start({}, 5);
    script.publish('a');
    expect(script.run({ ...receiveOf(), prefetch: true })).toEqual(MALFORMED);
    script.receive();
    const nack = {
      action: 'nack',
      token: script.delivery('a').token,
      reason: 'é'.repeat(257),
    } as const;
    expect(script.run({ kind: 'settle', topic: 't', settle: [nack] })).toEqual(MALFORMED);
    script.run({ kind: 'raise-version', version: 6 });
    expect(script.settle(nack)).toMatchObject({ ok: true });
  });
});
