import { expect, it } from '@jest/globals';
import { VERSION_MIN } from '@rrmq/contract/features';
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

  // Below version 6, the leader marked a prefetched message with a longer lease of an odd duration.
  it.each([
    [2, 'ready'],
    [1, 'dead'],
  ])(
    'keeps a message that was prefetched at version 5, with %i failures allowed, as %s',
    async (maxFailures, state) => {
      const script = await start({ maxFailures }, 5);
      script.publish('acked', 'abandoned');
      script.receive(2, { leaseMs: 6001 });
      script.run({ kind: 'raise-version', version: VERSION_MIN });
      script.ack('acked');
      script.pass(6001).advance();
      expect(script.states()).toEqual({ abandoned: state });
      expect(script.stats()).toMatchObject({ acked: 1, failed: 1 });
    },
  );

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
