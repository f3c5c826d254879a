import { expect, it } from '@jest/globals';
import { type Script, describeRules } from '../support/script.ts';

const OWN = { isOwnTopic: true } as const;
const SHARED = { sharesDedupId: true } as const;
const origin = {
  topic: 'u',
  topicNumber: 2,
  sequence: 9,
  publishedAt: 5,
  deliveries: 3,
  firstDeliveredAt: 6,
  reason: 'The provider is down.',
};

function subscribe(t: Script): void {
  t.create('copies');
  t.run({ kind: 'subscribe', topic: 'copies', source: 't', filter: [], whenFull: 'refuse' });
}

describeRules('recovered jobs', (start) => {
  it('stay in their own topic without being copied or removed', async () => {
    const t = await start({ onCopied: 'remove-all' });
    subscribe(t);
    t.publish({ text: 'lost', recovery: OWN }, 'new');
    expect([t.states(), t.states('copies')]).toEqual([{ lost: 'ready' }, { new: 'ready' }]);
  });

  it('return to their origin, which their copies do not have', async () => {
    const t = await start();
    t.create('u');
    subscribe(t);
    t.publish({ text: 'a', recovery: { origin } });
    expect(t.message('a').message.job).toEqual({ origin });
    expect(t.message('a', 'copies').message.job).toBeUndefined();
    t.run({ kind: 'start-move', topic: 't' });
    t.advance();
    expect([t.states(), t.states('u')]).toEqual([{}, { a: 'ready' }]);
  });

  it('can share a dedup ID, which the newest unique job holds', async () => {
    const t = await start();
    const debounced = { dedupId: 'd', key: 'k', job: { dedupUntil: 'started' } } as const;
    t.publish({ text: 'v1', ...debounced }, { text: 'v2', ...debounced, recovery: SHARED });
    t.publish({ text: 'v3', ...debounced, job: { ...debounced.job, onDuplicate: 'replace' } });
    expect(Object.keys(t.states())).toEqual(['v1', 'v3']);
  });

  it('leave a reserved dedup ID with its first job', async () => {
    const t = await start();
    t.publish({ text: 'a', dedupId: 'd' }, { text: 'b', dedupId: 'd', recovery: SHARED });
    expect(t.messages().map(({ message }) => message.dedupId)).toEqual(['d', undefined]);
    expect(t.publish({ text: 'c', dedupId: 'd', recovery: OWN })).toMatchObject({
      repeated: [{ sequence: 1 }],
    });
  });
});
