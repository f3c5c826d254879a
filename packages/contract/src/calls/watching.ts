import * as z from 'zod';
import type { V1Endpoint } from '../endpoint.ts';
import { anyString, integer, object, timeSchema } from '../fields.ts';
import { type MemberView, clusterViewSchema } from './cluster.ts';

/** Something that happened at a node. Kinds have further fields, as in `GET /v1/cluster/events`. */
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
  version: [anyString, 'Of the program.'],
  startedAt: [timeSchema, 'When this process began to serve.'],
  memoryBytes: [integer, 'Resident, with the parts of files that are mapped.'],
  events: [z.array(nodeEventSchema), 'The oldest first. Their numbers rise, also over a restart.'],
});

export type NodeReport = z.infer<typeof nodeReportSchema>;

/** The data of each event of `GET /v1/cluster/watch`. */
export interface ClusterSample {
  readonly at: string;
  /** The node that answers. */
  readonly node: number;
  readonly members: readonly WatchedMember[];
  /** All topics together. The last two are counted since each topic was created. */
  readonly totals: Readonly<
    Record<'topics' | 'ready' | 'leased' | 'delayed' | 'dead' | 'published' | 'acked', number>
  >;
  /** What has happened at any member since the sample before; in the first sample, all that is remembered. */
  readonly events: readonly (NodeEventBody & { readonly node: number })[];
}

/** A member with its last report, or with the reason why there is none. */
export interface WatchedMember extends MemberView {
  readonly report?: Omit<NodeReport, 'events'>;
  readonly problem?: string;
}

/** The calls that dashboards watch nodes by. */
export const watchingEndpoints = {
  getNode: {
    method: 'GET',
    path: '/v1/node',
    title: 'Show a node',
    summary: 'Shows the node that answers, and the last 500 things that happened to it.',
    notes:
      'The events are those of `GET /v1/cluster/events`, and `started`, `voted` and `clocks-differ`. A restart forgets them.',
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
    summary: 'Tells every second or two how all members are, and what has happened to them.',
    notes:
      'Server-sent events called `sample`. Each has `members` with the `report` of `GET /v1/node` or a `problem`, the `totals` of all topics, and the `events` of all members that are new. The node asks the others once for all who watch it, with the token of one of them; it asks nobody for a client that sends `RRMQ-Forward: never`.',
    access: 'any-token',
    answeredBy: 'any-node',
    body: undefined,
    replies: { 200: 'events' },
    errors: ['overloaded', 'shutting-down'],
  },
} as const satisfies Record<string, V1Endpoint>;
