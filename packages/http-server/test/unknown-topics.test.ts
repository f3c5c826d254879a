import { describe, expect, it } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { sampleRequests } from './support/sample-requests.ts';
import { type Trial, attempt } from './support/trial.ts';

const KEYED = { headers: { 'Idempotency-Key': 'k' } };

/** Requests that can leave a node with nothing to do, so that no command finds out that the topic is missing. */
const EMPTY: Partial<Record<V1EndpointName, readonly Trial[]>> = {
  redrive: [{ body: { ids: ['dedup:a'] } }, { body: { ids: ['9-1'] } }],
  changeMessages: [{ body: { action: 'delete', state: 'all', ids: ['dedup:a'] } }],
  getResults: [{ body: { ids: ['dedup:a'] } }],
  getMessage: [{ params: { id: 'dedup:a' } }],
  cancelMessage: [{ params: { id: 'dedup:a' } }],
};

const cases = (Object.keys(v1Endpoints) as V1EndpointName[]).flatMap((name) => {
  const { path, parameters = [] }: V1Endpoint = v1Endpoints[name];
  const isInPath = path.includes(':topic') && name !== 'putTopic';
  // A schedule outlives its topic, so the schedules of a deleted topic can be listed.
  if (name === 'listSchedules' || (!isInPath && !parameters.includes('ofTopic'))) return [];
  const query = [sampleRequests[name]?.query, !isInPath && 'topic=orders'].filter(Boolean);
  const variants: Trial[] = [
    { query: query.join('&') },
    ...(parameters.includes('idempotencyKey') ? [{ ...KEYED, query: query.join('&') }] : []),
    ...(parameters.includes('dryRun') ? [{ query: [...query, 'dryRun=true'].join('&') }] : []),
  ];
  return [{}, ...(EMPTY[name] ?? [])].flatMap((request) =>
    variants.map((variant): [V1EndpointName, Trial] => [name, { ...request, ...variant }]),
  );
});

describe('a request for a topic that does not exist', () => {
  it.each(cases)('fails in %s with %j', async (name, trial) => {
    const usual = sampleRequests[name] ?? {};
    const token = usual.lease && {
      body: { ...(usual.body as object), token: `${'x'.repeat(37)}A` },
    };
    const { text } = await attempt(name, usual, { ...token, ...trial, withoutTopic: true });
    expect(text).toContain('"code":"unknown-topic"');
  });
});
