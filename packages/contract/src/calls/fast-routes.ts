import type { V1EndpointName } from './v1-endpoints.ts';

/**
 * The `/v1` endpoints that bypass Express in the server and got in the SDK, because those libraries would take most of
 * a request's CPU time. These endpoints are part of running a job, or typically serve a client's first request.
 */
export const FAST_ROUTES: readonly V1EndpointName[] = [
  'putTopic',
  'publishMessages',
  'receive',
  'settle',
  'ack',
  'nack',
  'release',
  'reject',
  'extend',
  'progress',
  'checkLeases',
  'streamMessages',
  'recordSteps',
  'recordStepBatch',
  'appendOutput',
  'getStepChanges',
  'resumeJob',
  'sendSignal',
  'getOutputChecksums',
  'getResults',
  'getMessage',
  'getTopic',
  'listSteps',
  'getFlow',
];
