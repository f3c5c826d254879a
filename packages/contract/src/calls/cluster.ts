import * as z from 'zod';
import { FEATURES, VERSION_MAX } from '../features/features.ts';
import type { V1Endpoint } from '../http/endpoint.ts';
import { anyBoolean, anyString, integer, object, strictObject } from '../schemas/fields.ts';

/** The endpoints under `/v1/cluster` and their bodies. Unknown fields in their request bodies are ignored. */

/** Maximum number of member IDs in one request. No cluster should have this many voters. */
export const MEMBER_IDS_MAX = 32;

/** The cluster version and the progress of an upgrade. */
const clusterVersionSchema = object({
  current: [integer, 'The cluster version that is in effect.'],
  newest: [integer, 'The newest cluster version that any member supports.'],
  state: [
    z.enum(['complete', 'upgrading', 'held']),
    'Progress of the upgrade. The state is `held` when only `--hold-version` keeps the version from rising.',
  ],
  detail: [anyString.exactOptional(), 'What an incomplete upgrade is waiting for.'],
});

export type ClusterVersionView = z.infer<typeof clusterVersionSchema>;

const port = z
  .number('must be a port number')
  .int('must be a port number')
  .min(1)
  .max(65_535, 'must be a port number');

const memberIdSchema = z
  .number('must be a member ID')
  .int('must be a member ID')
  .min(1, 'must be a member ID');

const ADDRESS_ERROR = 'must be an object with ip, port and internalPort';
const addressFields = {
  ip: [
    z
      .string('must be a host name or an IP address')
      .regex(/^[A-Za-z0-9._:-]{1,255}$/, 'must be a host name or an IP address'),
    'Host name or IP address.',
  ],
  port: [port, 'Port for client requests.'],
  internalPort: [port, 'Port for traffic between nodes.'],
} as const;

export const nodeAddressSchema = object(addressFields, ADDRESS_ERROR);

export type NodeAddressBody = z.infer<typeof nodeAddressSchema>;

const newAddressSchema = object(
  {
    ...addressFields,
    internalPort: [
      port.exactOptional(),
      'Port for traffic between nodes. Default: the same as `port`.',
    ],
  },
  ADDRESS_ERROR,
);

/** `POST /v1/cluster/members` */
export const addMemberBodySchema = object(
  {
    address: [newAddressSchema, 'Network address of the node.'],
    instanceId: [
      z
        .string('must be 32 hex digits')
        .regex(/^[0-9a-f]{32}$/, 'must be 32 hex digits')
        .exactOptional(),
      "Instance ID of the new node's data directory.",
    ],
    as: [
      z.enum(['voter', 'learner'], 'must be voter or learner').exactOptional(),
      'Role of the new member. With `voter` (the default), the node joins as a learner and is promoted once it has caught up.',
    ],
    replaces: [
      memberIdSchema.exactOptional(),
      'ID of a member to remove when the new member becomes a voter. The request fails with `invalid-change` if that member is responding.',
    ],
  },
  'must be an object',
);

/** `POST /v1/cluster/leadership` */
export const transferBodySchema = object(
  {
    target: [
      memberIdSchema.exactOptional(),
      'ID of the member that should become the leader. Default: the most up-to-date voter.',
    ],
  },
  'must be an object',
);

/** A member as seen by the responding node. Only the leader reports the replication state, and only for other members. */
export const memberViewSchema = object({
  id: [integer, 'Member ID, assigned when the member was added and never reused.'],
  url: [anyString, 'Base URL for clients.'],
  address: [nodeAddressSchema, 'Network address of the node.'],
  role: [
    z.enum(['voter', 'learner', 'leaving']),
    'Role of the member. A `leaving` member still votes until the current membership change completes.',
  ],
  isLeader: [anyBoolean, 'Whether the responding node considers this member the leader.'],
  hasRun: [anyBoolean, 'Whether the responding node knows that the member has ever started.'],
  promoting: [
    z.literal(true).exactOptional(),
    'Present on a learner that will be promoted to voter when it has caught up.',
  ],
  replaces: [
    integer.exactOptional(),
    'ID of the member that is removed when this learner is promoted.',
  ],
  supportedVersion: [
    integer.exactOptional(),
    'The newest cluster version that the member supports. Absent if the responding node has not connected to the member.',
  ],
  heldVersion: [
    integer.exactOptional(),
    'The version at which the member holds the cluster, if it has `--hold-version`.',
  ],
  state: [
    z.enum(['probe', 'replicate', 'snapshot']).exactOptional(),
    'Replication state. In the `probe` state, the leader is finding out which log entries the member has. In the `snapshot` state, the leader is sending the member a snapshot. Only the leader reports this field and the fields that follow.',
  ],
  match: [integer.exactOptional(), 'Index of the last log entry that the member is known to have.'],
  lagEntries: [
    integer.exactOptional(),
    'Number of log entries by which the member lags behind the leader.',
  ],
  lagMs: [
    integer.exactOptional(),
    'Age of the oldest log entry that the member lacks, in milliseconds, or 0 if it has every entry. This is an upper bound. It is omitted if the age is unknown, because the member has not acknowledged an entry to this leader yet, or because the leader restarted after the entry was written.',
  ],
  live: [anyBoolean.exactOptional(), 'Whether the member responds to heartbeats.'],
  room: [
    anyBoolean.exactOptional(),
    'Whether the member has enough free disk space for new messages.',
  ],
});

export type MemberView = z.infer<typeof memberViewSchema>;

const identityFields = {
  clusterId: [anyString, 'Permanent ID of the cluster.'],
  clusterEpoch: [
    integer,
    'Increases each time the cluster is rebuilt from surviving data after it has lost a majority of its nodes.',
  ],
} as const;

/** `GET /v1/cluster`: one node's local view of the cluster. */
export const clusterViewSchema = object({
  ...identityFields,
  foundingId: [
    anyString.exactOptional(),
    `Random ID that the cluster received when it was founded. Unlike \`clusterId\`, it differs between clusters founded at the same addresses. Missing before the first election, and in clusters founded by releases that predate cluster version ${FEATURES.recordedVersion}.`,
  ],
  node: [integer, 'Member ID of the responding node.'],
  role: z.enum(['leader', 'follower', 'candidate', 'pre-candidate']),
  term: integer,
  leader: [
    integer.nullable(),
    'Member ID of the leader, or `null` if this node does not know of one.',
  ],
  ready: [
    anyBoolean,
    'On the leader, whether a majority of the nodes are responding. On other nodes, whether a leader is known.',
  ],
  members: z.array(memberViewSchema),
  isSettled: [anyBoolean, 'True when no change to the set of voters is in progress.'],
  clusterVersion: [clusterVersionSchema, 'The cluster version.'],
  indexes: [
    object({
      committed: integer,
      applied: integer,
      last: integer,
      durable: integer,
      compacted: integer,
      flushed: integer,
    }),
    "Positions in this node's Raft log.",
  ],
  disk: object({
    /** `null` until free space has been measured for the first time. */
    freeBytes: z.number().nullable(),
    logBytes: z.number(),
    /** Size of the changes that are applied but not yet flushed to the store. */
    dirtyBytes: z.number(),
  }),
  syncMs: [z.number(), 'Duration of the most recent sync of the log to disk.'],
});

export type ClusterView = z.infer<typeof clusterViewSchema>;

/** The cluster's members and their voting roles, which a new node needs in order to join. */
export const configurationSchema = object({
  members: z.array(
    object({
      id: integer,
      address: nodeAddressSchema,
      instanceId: anyString.exactOptional(),
    }),
  ),
  voters: z.array(integer),
  outgoing: z.array(integer),
  learners: z.array(integer),
  promoting: z.array(object({ id: integer, replaces: integer.exactOptional() })),
  nextId: integer,
});

export type ConfigurationBody = z.infer<typeof configurationSchema>;

/** The response to adding a member. */
const memberAddedSchema = object({
  id: [integer, 'ID of the new member.'],
  ...identityFields,
  members: z.array(memberViewSchema),
  configuration: configurationSchema,
});

export type MemberAdded = z.infer<typeof memberAddedSchema>;

/** The response to a leadership transfer. */
const leadershipSchema = object({ leader: [integer, 'Member ID of the new leader.'] });

const exampleVersion = { current: VERSION_MAX, newest: VERSION_MAX, state: 'complete' };

const exampleMembers = [1, 2, 3].map((id) => ({
  id,
  url: `http://127.0.0.1:${7000 + id}`,
  address: { ip: '127.0.0.1', port: 7000 + id, internalPort: 8000 + id },
  role: 'voter',
  isLeader: id === 1,
  hasRun: true,
  supportedVersion: VERSION_MAX,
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
          clusterVersion: exampleVersion,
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
              hasRun: false,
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
    safeToRepeat: true,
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
    safeToRepeat: true,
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
  finalizeUpgrade: {
    method: 'POST',
    path: '/v1/cluster/finalize',
    title: 'Finalize an upgrade',
    summary: 'Raises the cluster version to the newest one, even if the version is held.',
    notes:
      'Every member must be running and upgraded. Afterward, you can no longer roll back to an older release.',
    access: 'admin',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['timeoutMs'],
    body: strictObject({}),
    replies: { 200: clusterVersionSchema },
    errors: ['member-outdated', 'member-unreachable', 'not-committed-in-time'],
    examples: [{ answer: exampleVersion }],
  },
} as const satisfies Record<string, V1Endpoint>;
