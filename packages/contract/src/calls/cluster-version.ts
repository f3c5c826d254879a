import * as z from 'zod';
import type { V1Endpoint } from '../endpoint.ts';
import { anyString, integer, object, strictObject } from '../fields.ts';

/** The cluster version and the progress of an upgrade. */
export const clusterVersionSchema = object({
  current: [integer, 'The cluster version that is in effect.'],
  newest: [integer, 'The newest cluster version that any member supports.'],
  state: [
    z.enum(['complete', 'upgrading', 'held']),
    'Progress of the upgrade. The state is `held` when only `--hold-version` keeps the version from rising.',
  ],
  detail: [anyString.exactOptional(), 'What an incomplete upgrade is waiting for.'],
});

export type ClusterVersionView = z.infer<typeof clusterVersionSchema>;

export const finalizeUpgrade = {
  method: 'POST',
  path: '/v1/cluster/finalize',
  title: 'Finalize an upgrade',
  summary: 'Raises the cluster version to the newest one, even if the version is held.',
  notes:
    'Every member must be running and upgraded. Afterward, you can no longer roll back to an older release.',
  access: 'admin',
  answeredBy: 'leader',
  parameters: ['timeoutMs'],
  body: strictObject({}),
  replies: { 200: clusterVersionSchema },
  errors: ['member-outdated', 'member-unreachable', 'not-committed-in-time'],
  examples: [{ answer: { current: 11, newest: 11, state: 'complete' } }],
} as const satisfies V1Endpoint;
