import { describe, expect, it } from '@jest/globals';
import { problemSchema } from '@rrmq/contract';
import { placesOf } from '@rrmq/contract/internal';
import * as fc from 'fast-check';
import { DocumentCheck } from './support/document-check.ts';
import { type FuzzedRequest, fuzzed } from './support/fuzz-requests.ts';
import { JobCalls, RUN } from './support/job-calls.ts';
import { type Answer, type NodeUnderTest, startNode } from './support/node-under-test.ts';

/** Requests per operation. `pnpm test:long requests` sends many more. */
const runs = Number(process.env['RRMQ_FUZZ_RUNS'] ?? 40);
const seed = Number(process.env['RRMQ_FUZZ_SEED'] ?? 1);

/** Responses to requests whose path matches another operation or none. */
const elsewhere: readonly number[] = [404, 405];

const check = new DocumentCheck();
const { schemas } = check.document.components;
/** Excludes the cluster event streams, which never end. */
const places = placesOf(check.document).filter(
  ({ operation }) => !['clusterEvents', 'watchCluster'].includes(operation.operationId),
);

/** Describes what is wrong with a response, or returns `undefined` if it is valid. */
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

/** Sends a request and cuts off long polls and streams. Asks for short responses unless the request overrides that. */
const hurried = { 'RRMQ-Timeout-Ms': '200', Prefer: 'return=minimal' };

async function startWithTopic(): Promise<NodeUnderTest> {
  const node = await startNode();
  await node.group.run({ kind: 'create-topic', topic: 'orders' });
  // Otherwise, a membership change would wait for the full timeout.
  node.group.membershipOutcome = { kind: 'unknown' };
  return node;
}

/** Starts a node whose job 1-1 has output. The job has completed, so that its streams end. */
async function startWithOutput(): Promise<NodeUnderTest> {
  const t = await JobCalls.start();
  await t.publish();
  const token = await t.lease();
  await t.emit(token, ['a', 'b']);
  await t.record(token, [RUN]);
  await t.settle('ack', token);
  return t.node;
}

describe(`Requests generated from the OpenAPI document (RRMQ_FUZZ_SEED=${seed})`, () => {
  it.each(places.map((place) => [place.operation.operationId, place] as const))(
    '%s responds to any input as documented',
    async (operationId, place) => {
      await using node = await (operationId.includes('Output')
        ? startWithOutput()
        : startWithTopic());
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
