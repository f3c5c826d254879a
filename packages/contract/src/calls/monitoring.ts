import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { anyBoolean, anyString, integer, object, timeSchema } from '../schemas/fields.ts';
import { type ClusterVersionView, type MemberView, clusterViewSchema } from './cluster.ts';

/** An event recorded by a node. Each kind has additional fields, as in `GET /v1/cluster/events`. */
const nodeEventSchema = z.looseObject({ number: integer, at: timeSchema, kind: anyString });

export type NodeEventBody = z.infer<typeof nodeEventSchema>;

/** `GET /v1/node` */
export const nodeReportSchema = object({
  ...clusterViewSchema.pick({
    node: true,
    role: true,
    term: true,
    leader: true,
    ready: true,
    indexes: true,
    disk: true,
    syncMs: true,
  }).shape,
  version: [anyString, 'RRMQ version of the node.'],
  timeZoneData: [
    anyString,
    'Version of the IANA time zone data that the node uses for schedules, such as `2025c`.',
  ],
  startedAt: [timeSchema, 'Time this process started serving requests.'],
  memoryBytes: [integer, 'Resident memory, including memory-mapped files.'],
  learnerLags: [
    z.array(object({ id: integer, lagMs: integer })).exactOptional(),
    'The `lagMs` of each learner, as in `GET /v1/cluster`. Only a leader that has learners reports this field.',
  ],
  lastBackupAt: [
    timeSchema.nullable().exactOptional(),
    'Time of the last good automatic backup, or `null` if none is known. Only a leader that saves backups reports this field.',
  ],
  events: [
    z.array(nodeEventSchema),
    'Recent events, oldest first. Event numbers keep increasing across restarts.',
  ],
});

export type NodeReport = z.infer<typeof nodeReportSchema>;

/** The payload of each event from `GET /v1/cluster/watch`. */
export interface ClusterSample {
  readonly at: string;
  /** Member ID of the responding node. */
  readonly node: number;
  readonly members: readonly WatchedMember[];
  readonly clusterVersion: ClusterVersionView;
  /** Totals of the topics that the client may see. `published` and `acked` are counted from each topic's creation. */
  readonly totals: Readonly<
    Record<'topics' | 'ready' | 'leased' | 'delayed' | 'dead' | 'published' | 'acked', number>
  >;
  /** Events from all members since the previous sample. The first sample includes all retained events. */
  readonly events: readonly (NodeEventBody & { readonly node: number })[];
}

/** A member with its latest status report, or with the reason why no report is available. */
export interface WatchedMember extends MemberView {
  readonly report?: Omit<NodeReport, 'events'>;
  readonly problem?: string;
}

/** `POST /v1/cluster/test-notice` */
const testNoticeSchema = object({
  node: [integer, 'ID of the leader.'],
  delivered: [anyBoolean, 'Whether the webhook responded with a 2xx status.'],
  error: [anyString.exactOptional(), 'Why the notice was not delivered.'],
});

/** Endpoints for monitoring nodes. */
export const monitoringEndpoints = {
  getNode: {
    method: 'GET',
    path: '/v1/node',
    title: 'Get node details',
    summary: 'Returns the status of the responding node and its last 500 events.',
    notes:
      'The events include every kind that `GET /v1/cluster/events` sends, plus `started`, `voted` and `clocks-differ`. Events are not kept across restarts.',
    access: 'any-token',
    answeredBy: 'any-node',
    parameters: ['afterEvent'],
    body: undefined,
    replies: { 200: nodeReportSchema },
    errors: [],
  },
  watchCluster: {
    method: 'GET',
    path: '/v1/cluster/watch',
    title: 'Watch all nodes',
    summary: 'Streams the status and events of all members every one to two seconds.',
    notes:
      'Each server-sent event is named `sample`. The event contains `members`, the `clusterVersion`, the `totals` of the topics on which the token has a scope, and any new `events`. Each member has either a `report` in the format of `GET /v1/node`, or a `problem` that explains why there is no report.\n\nA node sends the same reports to every client connected to this endpoint. The node collects the samples by polling its peers, using the token of one of those clients. A request with `RRMQ-Forward: never` does not cause the node to poll its peers.',
    access: 'any-token',
    answeredBy: 'any-node',
    body: undefined,
    replies: { 200: 'events' },
    errors: ['overloaded', 'shutting-down'],
  },
  sendTestNotice: {
    method: 'POST',
    path: '/v1/cluster/test-notice',
    title: 'Send a test notice',
    summary: 'Makes the leader post a test notice to its alert URL, and reports the result.',
    notes: 'The notice is not retried. See [Problems and notices](../operate/problems.md).',
    access: 'admin',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: undefined,
    replies: { 200: testNoticeSchema },
    errors: [],
    examples: [
      {
        answer: {
          node: 1,
          delivered: false,
          error: 'The node was started without --alert-url or RRMQ_ALERT_URL.',
        },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
