import type { V1Endpoint } from '../endpoint.ts';
import { finalizeUpgrade } from './cluster-version.ts';
import {
  addMemberBodySchema,
  clusterViewSchema,
  leadershipSchema,
  memberAddedSchema,
  transferBodySchema,
} from './cluster.ts';

const exampleMembers = [1, 2, 3].map((id) => ({
  id,
  url: `http://127.0.0.1:${7000 + id}`,
  address: { ip: '127.0.0.1', port: 7000 + id, internalPort: 8000 + id },
  role: 'voter',
  isLeader: id === 1,
  supportedVersion: 11,
  ...(id === 1
    ? {}
    : { state: 'replicate', match: 30, lagEntries: 0, lagMs: 0, live: true, room: true }),
}));

/** Errors that any membership change can return during an election or a leadership transfer. */
const leadershipErrors = ['unconfirmed', 'transferring', 'not-committed-in-time'] as const;

export const clusterEndpoints = {
  getCluster: {
    method: 'GET',
    path: '/v1/cluster',
    title: 'Get cluster status',
    summary:
      "Returns this node's view of the cluster. The leader also reports replication progress.",
    notes: 'The node does not contact its peers, so this endpoint works without a leader.',
    access: 'any-token',
    answeredBy: 'any-node',
    body: undefined,
    replies: { 200: clusterViewSchema },
    errors: [],
    examples: [
      {
        answer: {
          clusterId: '88e29157f1bd86244815468016b01c3c',
          clusterEpoch: 1,
          foundingId: 'cce2a6c12e42c2260b68c50aa1a782b8',
          node: 1,
          role: 'leader',
          term: 4,
          leader: 1,
          ready: true,
          members: exampleMembers,
          isSettled: true,
          clusterVersion: { current: 11, newest: 11, state: 'complete' },
          indexes: { committed: 30, applied: 30, last: 30, durable: 30, compacted: 0, flushed: 26 },
          disk: { freeBytes: 78363439104, logBytes: 1048576, dirtyBytes: 25941 },
          syncMs: 1.4,
        },
      },
    ],
  },
  /**
   * The first event is named `status` and has the same data as a `getCluster` response. Later events report changes
   * seen by this node.
   */
  clusterEvents: {
    method: 'GET',
    path: '/v1/cluster/events',
    title: 'Stream cluster events',
    summary: 'Streams cluster events seen by this node as server-sent events.',
    access: 'any-token',
    answeredBy: 'any-node',
    body: undefined,
    replies: { 200: 'events' },
    errors: ['overloaded', 'shutting-down'],
  },
  addMember: {
    method: 'POST',
    path: '/v1/cluster/members',
    title: 'Add a member',
    summary: 'Adds a node to the cluster.',
    notes:
      'A node started with `--join` sends this request automatically. Returns 201 if the node was added, or 200 if it was already a member.',
    access: 'admin',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: addMemberBodySchema,
    replies: { 200: memberAddedSchema, 201: memberAddedSchema },
    errors: [
      'invalid-change',
      'unknown-member',
      'address-taken',
      'change-in-progress',
      ...leadershipErrors,
    ],
    examples: [
      {
        body: { address: { ip: '10.0.0.4', port: 7001, internalPort: 8001 }, as: 'learner' },
        status: 201,
        answer: {
          id: 4,
          clusterId: '88e29157f1bd86244815468016b01c3c',
          clusterEpoch: 1,
          members: [
            ...exampleMembers,
            {
              id: 4,
              url: 'http://10.0.0.4:7001',
              address: { ip: '10.0.0.4', port: 7001, internalPort: 8001 },
              role: 'learner',
              isLeader: false,
              state: 'probe',
              match: 30,
              lagEntries: 0,
              live: false,
              room: true,
            },
          ],
          configuration: {
            members: [
              {
                id: 1,
                address: { ip: '127.0.0.1', port: 7001, internalPort: 8001 },
                instanceId: 'de17ff49a6800f7e8050de24a5fc8c0c',
              },
              {
                id: 2,
                address: { ip: '127.0.0.1', port: 7002, internalPort: 8002 },
                instanceId: 'b652a902f94f263cd4667a6f72148f38',
              },
              {
                id: 3,
                address: { ip: '127.0.0.1', port: 7003, internalPort: 8003 },
                instanceId: 'a21d455b492c697d1043ccee82bbc5bb',
              },
              { id: 4, address: { ip: '10.0.0.4', port: 7001, internalPort: 8001 } },
            ],
            voters: [1, 2, 3],
            outgoing: [],
            learners: [4],
            promoting: [],
            nextId: 5,
          },
        },
      },
    ],
  },
  removeMembers: {
    method: 'DELETE',
    path: '/v1/cluster/members/:ids',
    summary: 'Removes nodes from the cluster. You can also remove the leader.',
    notes: 'Separate multiple IDs with commas. The response is sent when the change is complete.',
    access: 'admin',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: undefined,
    replies: { 200: clusterViewSchema },
    errors: [
      'invalid-change',
      'unknown-member',
      'change-in-progress',
      'would-lose-quorum',
      ...leadershipErrors,
    ],
    examples: [{ params: { ids: '4' }, like: 'getCluster' }],
  },
  promoteMembers: {
    method: 'POST',
    path: '/v1/cluster/members/:ids/promote',
    summary: 'Promotes learners to voters.',
    notes: 'Separate multiple IDs with commas. Members that are already voters are unchanged.',
    access: 'admin',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: undefined,
    replies: { 200: clusterViewSchema },
    errors: [
      'unknown-member',
      'change-in-progress',
      'would-lose-quorum',
      'not-caught-up',
      ...leadershipErrors,
    ],
    examples: [{ params: { ids: '2' }, like: 'getCluster' }],
  },
  transferLeadership: {
    method: 'POST',
    path: '/v1/cluster/leadership',
    summary: 'Transfers leadership to another voter.',
    access: 'admin',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: transferBodySchema,
    replies: { 200: leadershipSchema },
    errors: [
      'unknown-member',
      'not-caught-up',
      'not-voter',
      'member-unreachable',
      'transferring',
      'transfer-timeout',
    ],
    examples: [{ body: { target: 2 }, answer: { leader: 2 } }],
  },
  finalizeUpgrade,
} as const satisfies Record<string, V1Endpoint>;
