import { describe, expect, it } from '@jest/globals';
import { problemSchema } from '@rrmq/contract';
import { placesOf } from '@rrmq/contract/openapi';
import * as fc from 'fast-check';
import { DocumentCheck } from './document-check.ts';
import { type FuzzedRequest, fuzzed } from './fuzz-requests.ts';
import { type Answer, type NodeUnderTest, startNode } from './node-under-test.ts';

/** Requests for each operation; `pnpm fuzz:api` sends many more. */
const runs = Number(process.env['RRMQ_FUZZ_RUNS'] ?? 40);
const seed = Number(process.env['RRMQ_FUZZ_SEED'] ?? Date.now() % 2 ** 31);

/** What the server answers to requests that are no call of this operation: a path that means another, or none. */
const elsewhere: readonly number[] = [404, 405];

const check = new DocumentCheck();
const { schemas } = check.document.components;
/** Without the events of the cluster, which go on for ever. */
const places = placesOf(check.document).filter(
  ({ operation }) => !['clusterEvents', 'watchCluster'].includes(operation.operationId),
);

/** In words what is wrong with an answer; `undefined`: nothing. */
function trouble({ operationId, method }: FuzzedRequest, answer: Answer): string | undefined {
  const { status, text } = answer;
  if (status === 500) return `a failure: ${text}`;
  const isOther = places.every((place) => {
    const isSame = place.operation.operationId === operationId;
    return !isSame || place.method !== method;
  });
  if (status >= 400 && text !== '') return refusalTrouble(operationId, answer, isOther);
  return isOther || method === 'HEAD' ? undefined : check.trouble(operationId, answer);
}

function refusalTrouble(operationId: string, answer: Answer, isOther: boolean): string | undefined {
  const { status, headers, text } = answer;
  if (operationId.startsWith('seed')) {
    return headers['rrmq-error'] === undefined ? `${status} without a reason` : undefined;
  }
  const parsed = problemSchema.safeParse(JSON.parse(text));
  const isProblem = headers['content-type'] === 'application/problem+json' && parsed.success;
  if (!isProblem || parsed.data.status !== status) return `no problem: ${text}`;
  return isOther || elsewhere.includes(status) ? undefined : check.trouble(operationId, answer);
}

/** A call that waits is cut short, and so is a stream. What is short to read is asked for unless a request says otherwise. */
const hurried = { 'RRMQ-Timeout-Ms': '200', Prefer: 'return=minimal' };

async function startWithTopic(): Promise<NodeUnderTest> {
  const node = await startNode();
  await node.group.run({ kind: 'create-topic', topic: 'orders' });
  // Else a change of members waits as long as its request says.
  node.group.membershipOutcome = { kind: 'unknown' };
  return node;
}

describe(`Requests made from the OpenAPI document (RRMQ_FUZZ_SEED=${seed})`, () => {
  it.each(places.map((place) => [place.operation.operationId, place] as const))(
    '%s answers whatever comes as the document says',
    async (operationId, place) => {
      await using node = await startWithTopic();
      const property = fc.asyncProperty(fuzzed(place, schemas), async (request) => {
        const { method, target, headers, body } = request;
        const isStream = operationId === 'streamMessages' && method === 'GET';
        if (isStream) setTimeout(() => node.group.follow(), 20);
        const answer = await node.call(method, target, body, { ...hurried, ...headers });
        if (isStream) Object.assign(node.group, { behaviour: 'commit', overrides: {} });
        expect(trouble(request, answer)).toBeUndefined();
      });
      await fc.assert(property, { numRuns: runs, seed, interruptAfterTimeLimit: 20_000 });
    },
  );
});
