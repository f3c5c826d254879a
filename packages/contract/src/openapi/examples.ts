import { type Endpoint, endpoints } from '../calls/root-api.ts';
import { INVOICE } from '../calls/settling.ts';
import { DOCUMENT_TOKEN, RESUMED_TOKEN } from '../calls/steps.ts';
import { v1Endpoints } from '../calls/v1-endpoints.ts';
import type { CallExample, V1Endpoint } from '../http/endpoint.ts';

/** An endpoint example with its defaults applied. */
export interface Example extends CallExample {
  readonly operation: string;
  readonly status: number;
  /** Marks a setup step that later examples depend on. Setup steps are not shown in the reference. */
  readonly isSilent?: true;
  /**
   * Placeholders for the lease tokens that a setup step receives. Later examples use these placeholders in their
   * requests.
   */
  readonly tokens?: readonly string[];
}

type Step = Omit<Example, 'status'> & Pick<CallExample, 'status'>;

const INVOICES = { topic: 'invoices' };
const FAILED_MAILS = { topic: 'failed-mails' };
const TOTAL = 'AAAAAAAAAAMAAAAAAAAAAwAAAAGc4Xo1pL0dTg';

export const capitalized = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1);

/** All `/v1` and root API endpoints, by operation ID. */
export const endpointsById = new Map<string, V1Endpoint | Endpoint>([
  ...Object.entries(v1Endpoints),
  ...Object.entries(endpoints).map(([name, row]) => [`seed${capitalized(name)}`, row] as const),
]);

/**
 * The order in which the examples run. A string selects that operation's next example, and an object is a hidden setup
 * step.
 */
const sequence: readonly (string | Step)[] = [
  'putTopic',
  'getTopic',
  'listTopics',
  'patchTopic',
  'publishMessages',
  'publishMessages',
  'publishMessages',
  'publishMessages',
  'peekMessages',
  'getMessage',
  'waitForTopics',
  'receive',
  'extend',
  'checkLeases',
  'ack',
  'nack',
  {
    operation: 'receive',
    tokens: ['AAAAAAAAAAEAAAAAAAAAAgAAAALo5doV8xx0QA', 'AAAAAAAAAAEAAAAAAAAAAwAAAAFrvSmFCJxl4A'],
    body: { max: 2, waitMs: 5000 },
  },
  'release',
  'reject',
  {
    operation: 'receive',
    tokens: ['AAAAAAAAAAEAAAAAAAAAAgAAAAOYtQ4RkWG9Fw'],
    body: { max: 1, waitMs: 5000 },
  },
  'listProblems',
  'listWorkers',
  'getHistory',
  'listDeadReasons',
  'searchCluster',
  'countMessages',
  'listRootCauses',
  'changeAllTopics',
  'diagnoseTopic',
  'diagnoseMessage',
  'settle',
  'redrive',
  {
    operation: 'receive',
    tokens: ['AAAAAAAAAAEAAAAAAAAABQAAAAHM6c8ZzhytXA'],
    body: { max: 1, waitMs: 5000 },
  },
  { operation: 'reject', body: { tokens: ['AAAAAAAAAAEAAAAAAAAABQAAAAHM6c8ZzhytXA'] } },
  'pauseTopic',
  { operation: 'redrive', body: {} },
  'cancelRedrive',
  'resumeTopic',
  'changeMessages',
  'purgeTopic',
  'publishMessages',
  'patchMessage',
  'cancelMessage',
  'cancelBatch',
  'putSchedule',
  'getSchedule',
  'listSchedules',
  'pauseSchedule',
  'resumeSchedule',
  'runSchedule',
  'deleteSchedule',
  'seedCreateTopic',
  'seedListTopics',
  'seedPublish',
  'seedPop',
  {
    operation: 'putTopic',
    params: INVOICES,
    body: { retention: { maxMessages: 1000 } },
    status: 201,
  },
  { operation: 'publishMessages', params: INVOICES, body: { body: { order: 4711 } }, status: 201 },
  { operation: 'receive', params: INVOICES, tokens: [INVOICE], body: {} },
  'progress',
  'updateJob',
  'ack',
  'getMessage',
  'getResults',
  'replayMessage',
  { operation: 'purgeTopic', params: INVOICES, body: {} },
  'publishFlow',
  { operation: 'receive', params: INVOICES, tokens: [TOTAL], body: {} },
  { operation: 'ack', params: INVOICES, body: { tokens: [TOTAL], result: { cents: 1250 } } },
  'listFlows',
  'getFlow',
  'getFlowStep',
  'getDependencies',
  'cancelFlow',
  {
    operation: 'publishMessages',
    params: INVOICES,
    body: { body: { order: 4713 }, dedupId: 'order-4713' },
    status: 201,
  },
  { operation: 'receive', params: INVOICES, tokens: [DOCUMENT_TOKEN], body: {} },
  'appendOutput',
  'recordStepBatch',
  'getOutputChecksums',
  'recordSteps',
  'listSteps',
  'getStepChanges',
  'resumeJob',
  'sendSignal',
  {
    operation: 'recordSteps',
    params: INVOICES,
    body: {
      token: RESUMED_TOKEN,
      steps: [{ name: 'pages', kind: 'calls', children: { topic: 'invoices', total: 2 } }],
    },
  },
  'addChildren',
  'listChildren',
  'publishFlowBatch',
  { operation: 'deleteTopic', params: INVOICES },
  'subscribe',
  'listSubscriptions',
  'unsubscribe',
  { operation: 'putTopic', params: FAILED_MAILS, body: {}, status: 201 },
  'patchTopic',
  {
    operation: 'publishMessages',
    params: FAILED_MAILS,
    body: { messages: Array.from({ length: 100 }, (_, body) => ({ body })) },
    status: 201,
  },
  'startMove',
  'cancelMove',
  'listMoves',
  { operation: 'deleteTopic', params: FAILED_MAILS },
  { operation: 'deleteTopic', params: { topic: 'mails' } },
  'seedStatus',
  'createToken',
  'listTokens',
  'deleteToken',
  'getAccess',
  'getCaller',
  'saveBackup',
  'deleteTopic',
  'restoreBackup',
  'resumeRestored',
  'getCluster',
  'sendTestNotice',
  'addMember',
  'promoteMembers',
  'removeMembers',
  'finalizeUpgrade',
  'transferLeadership',
];

/**
 * All examples in execution order, followed by any that are not listed in `sequence`. The examples assume a new
 * three-node cluster whose first node is the leader. On such a cluster, the responses match the documentation, apart
 * from timestamps, tokens, ports and measurements.
 */
export const examples: readonly Example[] = inOrder().map((step) => {
  const hasTopic = endpointsById.get(step.operation)?.path.includes(':topic');
  const params = hasTopic ? { params: { topic: 'orders', ...step.params } } : {};
  return { status: 200, ...step, ...params };
});

function inOrder(): Step[] {
  const left = [...endpointsById].flatMap(([operation, row]) =>
    (row.examples ?? []).map((example) => ({ operation, ...example })),
  );
  const placed = sequence.flatMap((step): Step[] => {
    if (typeof step !== 'string') return [{ ...step, isSilent: true }];
    const index = left.findIndex(({ operation }) => operation === step);
    if (index === -1)
      throw new RangeError(`The example sequence uses ${step} more often than it has examples.`);
    return left.splice(index, 1);
  });
  return [...placed, ...left];
}

/** Returns the examples of an operation that appear in the reference. */
export const examplesOf = (id: string): Example[] =>
  examples.filter(({ operation, isSilent }) => operation === id && isSilent !== true);
