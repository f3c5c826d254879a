import type { ServerResponse } from 'node:http';
import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { errorOf } from './support/fixture.ts';
import { V1Node, json } from './support/v1-node.ts';

const TOKENS = { token: 'client', adminToken: 'admin' };
const PROBLEM = {
  id: 'a',
  kind: 'disk-low',
  severity: 'warning',
  summary: 'Low.',
  title: 'Low.',
  since: '2026-12-18T04:57:11.900Z',
  advice: '',
  adviceItems: [],
};
const LIST = { problems: [PROBLEM], total: 1 };

/** Starts a node that sends the list to the client token after `delayMs`. */
const serve = (answerAdmin: (response: ServerResponse) => unknown, delayMs = 0) =>
  V1Node.startAlone(({ headers }, response) => {
    if (headers.authorization === 'Bearer admin') answerAdmin(response);
    else setTimeout(() => json(response, 200, LIST), delayMs);
  });

it('problems() returns the list if the request for its details fails', async () => {
  await using node = await serve((response) => json(response, 400, {}));
  await using client = connect(node.url, TOKENS);
  expect(await client.problems()).toEqual(LIST);
});

it('problems() waits for the details only until its timeout', async () => {
  await using node = await serve(() => undefined, 2000);
  await using client = connect(node.url, TOKENS);
  const startedMs = performance.now();
  expect(await client.problems({ timeoutMs: 4000 })).toEqual(LIST);
  expect(performance.now() - startedMs).toBeLessThan(2000 + 4000);
});

it('problems() can be aborted while it waits for the details', async () => {
  const controller = new AbortController();
  await using node = await serve(() => controller.abort());
  await using client = connect(node.url, TOKENS);
  const error = await errorOf(client.problems({ signal: controller.signal }));
  expect(error).toMatchObject({ code: 'aborted' });
});
