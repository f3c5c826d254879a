import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { RrmqError } from '../src/common/error.ts';
import { NodeTrust } from '../src/transport/node-trust.ts';
import { failed } from '../src/transport/reply.ts';
import { V1Node, json, viewOf } from './support/v1-node.ts';

const REFUSAL = { code: 'unauthorized', outcome: 'none', retryable: false, status: 401 } as const;

it('sends no token to an address that leads to another cluster', async () => {
  await using given = await V1Node.start();
  await using learned = await V1Node.start();
  learned.founding = 'other';
  await using client = connect(given.url, { token: 'a'.repeat(32) });
  given.script = (_, response) =>
    json(response, 200, { ...viewOf([given.url], 1, 1), foundingId: given.founding });
  const asked = client.cluster.status({ from: learned.url, sameCluster: true });
  await expect(asked).rejects.toMatchObject({ code: 'unreachable' });
  expect(learned.credentials).toEqual([undefined]);
});

it.each([
  ['a', 'a', true],
  ['a', 'b', false],
  ['a', undefined, false],
  [undefined, 'a', false],
  [undefined, undefined, true],
])(
  'compares the foundings %s and %s of older nodes that need a token',
  async (own, its, isSame) => {
    const trust = new NodeTrust(['http://given']);
    const verified = trust.verify('http://learned', async (url, isAnonymous) => {
      if (isAnonymous) return failed(new RrmqError('The token is missing.', REFUSAL));
      const foundingId = url === 'http://given' ? own : its;
      const body = { ...viewOf([url], 1, 1), ...(foundingId !== undefined && { foundingId }) };
      return { kind: 'success', value: { status: 200, url, body } };
    });
    expect(
      await verified.then(
        () => true,
        () => false,
      ),
    ).toBe(isSame);
    expect(trust.has('http://learned')).toBe(isSame);
  },
);
