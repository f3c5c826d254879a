import * as z from 'zod';
import { anyBoolean, anyString, integer, object } from '../fields.ts';
import { clusterVersionSchema } from './cluster-version.ts';

/** Request and response bodies of the endpoints under `/v1/cluster`. Unknown fields in their request bodies are ignored. */

/** Maximum number of member IDs in one request. No cluster should have this many voters. */
export const MEMBER_IDS_MAX = 32;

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
    'Age of the oldest log entry that the member lacks, in milliseconds, or 0 if it has every entry. This is an upper bound. It is omitted if the age is unknown, because the member has not acknowledged an entry to this leader yet, or because the leader restarted after the entry was written. Older releases always omit this field.',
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
    'Random ID that the cluster received when it was founded. Unlike `clusterId`, it differs between clusters founded at the same addresses. Missing before the first election, and in clusters founded by releases that predate cluster version 6.',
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
  clusterVersion: [
    clusterVersionSchema.exactOptional(),
    'The cluster version. Releases before version 6 omit this field.',
  ],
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
export const memberAddedSchema = object({
  id: [integer, 'ID of the new member.'],
  ...identityFields,
  members: z.array(memberViewSchema),
  configuration: configurationSchema,
});

export type MemberAdded = z.infer<typeof memberAddedSchema>;

/** The response to a leadership transfer. */
export const leadershipSchema = object({ leader: [integer, 'Member ID of the new leader.'] });
