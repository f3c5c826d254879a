import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { describeRules } from '../support/script.ts';

const REDRIVE = { kind: 'redrive', topic: 't' } as const;
const JOB = { text: 'job', dedupId: 'd' };

describeRules('a job', (start) => {
  it('keeps its original ID and its progress in a dead-letter topic and after its return', async () => {
    const t = await start({ deadLetterTo: { topic: 'u', restartTtl: false } });
    t.create('u');
    t.publish(JOB);
    t.receive();
    t.settle({ action: 'progress', token: t.delivery('job').token, progress: '1' });
    t.reject('job');
    const links = { original: { topicNumber: 1, sequence: 1, dedupId: 'd' } };
    const kept = { progress: Buffer.from('1'), message: { job: { links } } };
    expect(t.message('job', 'u')).toMatchObject(kept);
    t.run({ kind: 'start-move', topic: 'u' });
    t.advance();
    expect(t.message('job')).toMatchObject(kept);
  });

  it.each([
    [12, []],
    [13, [{ position: 0, sequence: 1 }]],
  ])(
    'reserves its dedup ID beside newer completed jobs from version 13 on (version %i)',
    async (version, repeated) => {
      const deadLetterTo = { topic: 'u', restartTtl: false };
      const t = await start({ deadLetterTo, dedupMs: 0, retention: { maxMessages: 9 } }, version);
      t.create('u');
      for (const text of [JOB, { ...JOB, text: 'second' }, 'other', { ...JOB, text: 'third' }])
        t.bury(text);
      t.run({ kind: 'start-move', topic: 'u' });
      t.advance();
      t.receive(4);
      for (const text of ['second', 'third']) t.ack(text);
      expect(t.publish(JOB)).toMatchObject({ repeated });
    },
  );

  it.each([
    [12, 512],
    [13, 4096],
  ])(
    'at version %i, takes %i bytes of its failure reason to a dead-letter topic',
    async (version, bytes) => {
      const t = await start({ deadLetterTo: { topic: 'u', restartTtl: false } }, version);
      t.create('u');
      t.publish('job');
      t.receive();
      t.reject('job', { reason: 'x'.repeat(4096) });
      expect(t.message('job', 'u').message.job?.origin?.reason).toHaveLength(bytes);
    },
  );

  it.each([
    [11, []],
    [12, [{ position: 0, sequence: 1 }]],
  ])(
    'reserves its dedup ID after a redrive from version 12 on (version %i)',
    async (version, repeated) => {
      const t = await start({ dedupMs: 1000 }, version);
      t.bury(JOB);
      t.run(REDRIVE);
      expect(t.pass(5000).publish(JOB)).toMatchObject({ repeated });
    },
  );

  it('counts its redrives and moves, but not the move to a dead-letter topic', async () => {
    const t = await start();
    t.create('u');
    t.bury('job');
    t.run(REDRIVE);
    expect(t.message('job').message.job?.links?.redrives).toBe(1);
    t.create('v', { deadLetterTo: { topic: 'u', restartTtl: false } });
    t.run({ kind: 'start-move', topic: 't', to: 'v' });
    t.advance();
    t.receive(1, { topic: 'v' });
    t.settle({ action: 'reject', token: t.delivery('job').token }, 'v');
    const { redrives, formerId } = t.message('job', 'u').message.job?.links ?? {};
    expect([redrives, formerId]).toEqual([2, undefined]);
  });

  it('keeps the ID that it was shown with below version 25', async () => {
    const t = await start({}, FEATURES.stableIds - 1);
    t.bury('job');
    t.run(REDRIVE);
    expect(t.message('job').message.job?.links?.redrives).toBeUndefined();
    t.run({ kind: 'raise-version', version: FEATURES.stableIds });
    for (const redrives of [2, 3]) {
      t.receive();
      t.reject('job');
      t.run(REDRIVE);
      const formerId = { topicNumber: 1, sequence: 2 };
      expect(t.message('job').message.job?.links).toMatchObject({ redrives, formerId });
    }
  });

  it('can free its dedup ID from another topic', async () => {
    const t = await start();
    t.create('u');
    t.bury(JOB);
    t.run({ ...REDRIVE, to: 'u' });
    const remove = {
      kind: 'remove',
      sequences: [1],
      state: 'all',
      freeDedupId: true,
      mustExist: true,
    } as const;
    expect(t.run({ ...remove, topic: 't', topicNumber: 1 })).toEqual({
      ok: false,
      code: 'unknown-message',
    });
    t.run({ ...remove, topic: 'u', topicNumber: 2 });
    expect(t.publish(JOB)).toMatchObject({ count: 1 });
  });

  it.each([
    [11, undefined],
    [12, 1_009_000],
  ])(
    'serves the rest of its delay after a redrive from version 12 on (version %i)',
    async (version, until) => {
      const t = await start({ onExpiry: 'dead-letter' }, version);
      t.publish({ text: 'job', delayMs: 9000, ttlMs: 1000 });
      t.pass(1000).advance();
      t.run(REDRIVE);
      expect(t.message('job').until).toBe(until);
    },
  );
});
