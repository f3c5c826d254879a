import type { V1EndpointName } from '@rrmq/contract';
import { nodeId } from '@rrmq/raft';
import { until } from './node-under-test.ts';
import { withSchedule, withSubscription } from './sample-requests.ts';
import type { Trial } from './trial.ts';

/** Ways to get the success statuses that the sample request does not produce. */
export const successTrials: Readonly<
  Partial<Record<V1EndpointName, Readonly<Record<number, Trial>>>>
> = {
  putTopic: { 201: { params: { topic: 'new' } } },
  subscribe: { 200: { prepare: withSubscription }, 201: {} },
  putSchedule: { 200: { prepare: withSchedule }, 201: {} },
  publishMessages: {
    200: {
      headers: { Prefer: 'return=minimal' },
      body: { body: 1, dedupId: 'd' },
      prepare: (node) => node.call('POST', '/v1/topics/orders/messages', { body: 1, dedupId: 'd' }),
    },
  },
  streamMessages: {
    200: {
      meanwhile: async ({ group, server }) => {
        await until(() => server.openStreams === 1);
        group.follow();
      },
    },
  },
  clusterEvents: {
    200: {
      meanwhile: async ({ group, server }) => {
        const watchers = group.watchers.size;
        await until(() => group.watchers.size > watchers);
        await server.stop();
      },
    },
  },
  watchCluster: {
    200: {
      meanwhile: async (node) => {
        await until(() => node.arrived === 1);
        await node.server.warmUp();
        await node.server.stop();
      },
    },
  },
  addMember: {
    200: {
      body: { address: { ip: '10.0.0.2', port: 7002, internalPort: 8002 } },
      prepare: ({ group }) => {
        const { configuration } = group.status();
        group.membershipOutcome = { kind: 'done', id: nodeId(2), configuration };
      },
    },
  },
  getOpenApi: { 304: { headers: { 'If-None-Match': '*' } } },
};
