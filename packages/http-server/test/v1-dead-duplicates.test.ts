import { describe, expect, it } from '@jest/globals';
import { JobCalls, type Json } from './support/job-calls.ts';

const PATH = 'topics/orders/messages';
const SKIP = { Prefer: 'dead-duplicates=skip' };
const REFUSED = { code: 'duplicate-of-dead-letter', deadLetter: '1-1' };
const messages = ['a', 'b', 'c'].map((dedupId) => ({ body: dedupId, dedupId }));

/** Starts a node on which the jobs with the IDs `a` and `b` are dead letters. */
async function start(): Promise<JobCalls> {
  const t = await JobCalls.start();
  for (const dedupId of ['a', 'b']) {
    await t.publish({ dedupId });
    await t.settle('reject', await t.lease());
  }
  return t;
}

describe('the duplicate of a dead letter', () => {
  it('fails a request that has not asked to skip it', async () => {
    await using t = await start();
    expect(await t.send('POST', PATH, { messages })).toMatchObject({ status: 409, ...REFUSED });
    expect(await t.receive()).toBeUndefined();
  });

  it.each([
    ['messages', ''],
    ['ranges', ', return=minimal'],
  ])('is named in the %s of a response, and again in its repetition', async (field, minimal) => {
    await using t = await start();
    const head = { Prefer: SKIP.Prefer + minimal, 'Idempotency-Key': 'sweep' };
    const first = await t.ok('POST', PATH, { messages }, head);
    expect(first[field]).toMatchObject([
      { id: '1-1', duplicate: true, deadLetter: '1-1' },
      { id: '1-2', duplicate: true, deadLetter: '1-2' },
      { id: '1-3', duplicate: false },
    ]);
    await t.redrive();
    expect(await t.ok('POST', PATH, { messages }, head)).toEqual(first);
  });

  it.each([
    ['has died again after a redrive', {}],
    ['is in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
  ])('has the time of the first publish if the job %s', async (_, settings) => {
    await using t = await JobCalls.start(settings);
    const [first] = (await t.publish({ dedupId: 'a' }))['messages'] as Json[];
    await t.advance(1000);
    await t.settle('reject', await t.lease());
    if (!('deadLetterTo' in settings)) {
      await t.redrive();
      await t.settle('reject', await t.lease());
    }
    expect((await t.ok('POST', PATH, { body: 'a', dedupId: 'a' }, SKIP))['messages']).toMatchObject(
      [{ deadLetter: '1-1', publishedAt: first?.['publishedAt'] }],
    );
  });

  it('is counted in the response to an NDJSON upload', async () => {
    await using t = await start();
    const text = messages.map((each) => JSON.stringify(each)).join('\n');
    const headers = { ...SKIP, 'Content-Type': 'application/x-ndjson' };
    expect(await t.ok('POST', PATH, text, headers)).toEqual({
      lines: 3,
      published: 1,
      duplicates: 2,
      deadDuplicates: 2,
      deadLetters: ['1-1', '1-2'],
    });
  });

  it('fails an ack, unless the request has asked to skip it', async () => {
    await using t = await start();
    await t.publish();
    const body = {
      tokens: [await t.lease()],
      publish: messages.map((each) => ({ topic: 'orders', ...each })),
    };
    const ack = async (head?: object) =>
      (await t.send('POST', 'topics/orders/ack', body, head))['settled'];
    expect(await ack()).toMatchObject([{ ok: false, ...REFUSED }]);
    const skipped = [
      { position: 0, deadLetter: '1-1' },
      { position: 1, deadLetter: '1-2' },
    ];
    expect(await ack(SKIP)).toMatchObject([{ ok: true, skipped }]);
    expect(await t.receive()).toMatchObject({ body: 'c' });
  });
});
