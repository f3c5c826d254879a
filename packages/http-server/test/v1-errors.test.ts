import { describe, expect, it } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, problemCodes, v1Endpoints } from '@rrmq/contract';
import { problemCodesOf } from '@rrmq/contract/internal';
import { DocumentCheck } from './support/document-check.ts';
import { trialOf } from './support/error-trials.ts';
import { sampleRequests } from './support/sample-requests.ts';
import { successTrials } from './support/success-trials.ts';
import { attempt } from './support/trial.ts';

const names = Object.keys(v1Endpoints) as V1EndpointName[];
const check = new DocumentCheck();

/** Errors that these tests cannot trigger. */
const unreached = [
  // These endpoints depend on nothing that can fail.
  ['getOpenApi', 'internal-error'],
  ['getCaller', 'internal-error'],
  // Only clients that connected before the shutdown get this error.
  ['clusterEvents', 'shutting-down'],
  ['watchCluster', 'shutting-down'],
  // The stream starts before anything can fail.
  ['watchCluster', 'internal-error'],
];

const refusals = names.flatMap((name) =>
  problemCodesOf(name)
    .filter((code) => !unreached.some(([call, refusal]) => call === name && refusal === code))
    .map((code) => ({ name, code })),
);

const successes = names.flatMap((name) => {
  const { replies }: V1Endpoint = v1Endpoints[name];
  return Object.keys(replies).map((status) => ({ name, status: Number(status) }));
});

async function expectError({ name, code }: (typeof refusals)[number]) {
  const trial = trialOf(name, code);
  expect(trial).toBeDefined();
  const answer = await attempt(name, sampleRequests[name] ?? {}, trial ?? {});
  // An open stream reports the error in its last event.
  const [, ended] = /^event: end\ndata: (.*)$/m.exec(answer.text) ?? [];
  const { status } = problemCodes[code];
  expect(JSON.parse(ended ?? answer.text)).toMatchObject({ code, status });
  expect(answer.status).toBe(ended === undefined ? status : 200);
  expect(check.trouble(name, answer)).toBeUndefined();
}

describe('Every /v1 endpoint', () => {
  it.each(successes)('$name succeeds with $status, as documented', async (success) => {
    const { name, status } = success;
    const usual = sampleRequests[name];
    expect(usual).toBeDefined();
    const answer = await attempt(name, usual ?? {}, successTrials[name]?.[status] ?? {});
    expect(answer).toMatchObject({ status });
    expect(check.trouble(name, answer)).toBeUndefined();
  });

  const waiting = refusals.filter(({ code }) => code === 'no-leader');
  const immediate = refusals.filter((refusal) => !waiting.includes(refusal));
  it.each(immediate)('$name can fail with $code', expectError);

  // Each of these requests first waits for an election, so they run concurrently.
  it('fails with no-leader where that is documented', async () => {
    const outcomes = await Promise.allSettled(waiting.map(expectError));
    const failures = outcomes.flatMap((outcome, index) =>
      outcome.status === 'rejected' ? [`${waiting[index]?.name}: ${outcome.reason}`] : [],
    );
    expect(waiting).not.toEqual([]);
    expect(failures).toEqual([]);
  });
});
