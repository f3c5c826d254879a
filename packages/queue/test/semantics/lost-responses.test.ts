import { expect, it } from '@jest/globals';
import { describeRules, receiveOf } from '../support/script.ts';

const lane = (request: number, id = 1) => ({ lane: { id, request } });

describeRules('lost responses', (start) => {
  it.each([
    ['all earlier responses have arrived', 3, 4, []],
    ['the last response is lost', 2, 4, ['third']],
    ['no response has arrived', 0, 4, ['first', 'keyed', 'second', 'third']],
    ['the report arrives after its own retry', 1, 3, ['keyed', 'second']],
  ])('are those between two requests of a lane if %s', async (_, received, request, lost) => {
    const t = await start();
    t.publish('first', 'second', { text: 'keyed', key: 'k' }, 'third', 'other lane', 'no lane');
    t.receive(1, lane(1));
    t.receive(2, { ...lane(2), prefetch: true });
    t.receive(1, lane(3));
    t.receive(1, lane(2, 9));
    t.receive(1);
    expect(t.lost({ id: 1, received, request })).toEqual(lost);
  });

  it('keep their leases through an extension and a failover, until those end', async () => {
    const t = await start({ leaseMs: 1000 });
    const report = { id: 1, received: 0, request: 2 };
    t.publish('extended', 'released', 'expired');
    t.receive(3, lane(1));
    t.extend('extended', { leaseMs: 5000 });
    t.release('released');
    t.gap(1200);
    expect(t.lost(report)).toEqual(['expired', 'extended']);
    t.pass(1000).advance();
    expect(t.receive(2)).toEqual(['released', 'expired']);
    expect(t.lost(report)).toEqual(['extended']);
  });

  it('cannot be recorded below version 20', async () => {
    const t = await start({}, 19);
    expect(t.run({ ...receiveOf(), ...lane(1) })).toEqual({ ok: false, code: 'malformed-command' });
  });
});
