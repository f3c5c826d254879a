import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { errorOf } from './support/fixture.ts';
import { V1Node, json } from './support/v1-node.ts';

const since = '2026-12-18T04:57:11.900Z';
const KNOWN = {
  id: 'a',
  kind: 'disk-low',
  severity: 'warning',
  summary: 'Low.',
  title: 'Low.',
  since,
  advice: '',
  adviceItems: [],
};
const LATER = { ...KNOWN, id: 'b', kind: 'clock-skewed', action: 'restart-node' };

const serve = (body: object) => V1Node.startAlone((_, response) => json(response, 200, body));

it('problems() accepts the kinds and actions of a later release', async () => {
  const ended = { problems: [{ ...LATER, endedAt: since }], total: 1, completeSince: since };
  const list = { problems: [LATER, KNOWN], total: 2, ended };
  await using node = await serve(list);
  await using client = connect(node.url);
  expect(await client.problems({ ended: 1 })).toEqual(list);
});

it.each([{ kind: 7 }, { action: null }, { severity: 'unheard-of' }])(
  'problems() rejects a problem with %j',
  async (fields) => {
    await using node = await serve({ problems: [{ ...KNOWN, ...fields }], total: 1 });
    await using client = connect(node.url);
    expect(await errorOf(client.problems())).toMatchObject({ code: 'unexpected-reply' });
  },
);
