import { CONFLICT_STEP_PREFIX, type Place, placesOf } from '@rrmq/contract/internal';
import { openApiDocument } from '@rrmq/contract/openapi';
import * as fc from 'fast-check';
import { Swarm } from './swarm.ts';
import { Placeholder, type Pool, Values, placeholders } from './values.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A request that may contain placeholders. */
export interface RequestStep {
  readonly kind: 'request';
  readonly place: Place;
  readonly params: Fields;
  readonly query: Fields;
  readonly headers: Fields;
  readonly body: unknown;
  /** Whether to send the messages of the body as JSON Lines, or its message as raw bytes. */
  readonly contentType: string;
  /** Whether to send the request even if it will probably have no effect. */
  readonly isForced: boolean;
  /** The request is skipped if it settles fewer leases than this, so that leases accumulate and are settled in batches. */
  readonly leasesMin: number;
  /** Whether the next request is sent at the same time, so that its entries can land between those of this request. */
  readonly overlapsNext: boolean;
}

/** What happens to the store of the machine that reopens it. */
const RESTARTS = ['flush', 'compact', 'crash', 'restart', 'install-snapshot'] as const;

export type Restart = (typeof RESTARTS)[number];

export type Step =
  | RequestStep
  /** Sends an earlier request with an idempotency key again. */
  | { readonly kind: 'repeat'; readonly index: number }
  /** Lets the leader propose one round of the background work that is due. */
  | { readonly kind: 'background' }
  | { readonly kind: 'wait' | 'new-term' | 'set-clocks-back'; readonly ms: number }
  | { readonly kind: 'set-budget'; readonly steps: number; readonly bytes: number }
  | { readonly kind: 'store'; readonly event: Restart }
  | { readonly kind: 'flush'; readonly machine: 'responder' | 'follower' }
  | { readonly kind: 'compare' | 'skip-ids' };

/** How the machine that reopens its store differs from the other two. */
export interface ReopenerOptions {
  readonly isAwaited: boolean;
  readonly readsBodiesFromLog: boolean;
  readonly hasTinyCache: boolean;
}

export interface Scenario {
  readonly reopener: ReopenerOptions;
  readonly steps: readonly Step[];
}

const MEMBERSHIP = 'It changes the Raft group, which is scripted here.';
const WAITING = 'Its response lasts until a job finishes, and it does not write to the log.';
const ENDLESS = 'Its response never ends, and it does not write to the log.';

/** The operations that no scenario uses, with the reason. All other writes must succeed at least once. */
export const EXCLUDED: Readonly<Record<string, string>> = {
  addMember: MEMBERSHIP,
  removeMembers: MEMBERSHIP,
  promoteMembers: MEMBERSHIP,
  transferLeadership: MEMBERSHIP,
  finalizeUpgrade: MEMBERSHIP,
  sendTestNotice: 'It calls a webhook, and does not write to the log.',
  clusterEvents: ENDLESS,
  watchCluster: ENDLESS,
  watchJob: WAITING,
  watchFlow: WAITING,
  waitForMany: WAITING,
  getResults: WAITING,
  waitForTopics: 'It only waits, and does not write to the log.',
  streamMessages: 'Its response never ends, and it writes the same command as `receive`.',
  saveBackup: 'The scripted group has no backups. Scenarios install snapshots instead.',
  restoreBackup: 'The scripted group does not apply restores. Scenarios install snapshots instead.',
  getOpenApi: 'Its response is large and does not depend on the queue.',
};

const document = openApiDocument('test');
export const SCHEMAS = document.components.schemas;
const TOPIC_SETTINGS = { $ref: '#/components/schemas/PutTopicRequest' };
const FLOW = { $ref: '#/components/schemas/PublishFlowRequest' };

/** The schemas of a merge patch and of the flows in a batch list no fields, so these replace them. */
const BODY_SCHEMAS: Readonly<Record<string, Parameters<Values['field']>[1]>> = {
  patchTopic: TOPIC_SETTINGS,
  publishFlowBatch: {
    type: 'object',
    properties: { flows: { type: 'array', items: FLOW, minItems: 1, maxItems: 3 } },
    required: ['flows'],
  },
};

export const ALL_PLACES = placesOf(document);
export const PLACES = ALL_PLACES.filter(({ operation }) => !(operation.operationId in EXCLUDED));

/** The weights that a phase may give to an operation. Those that keep messages moving are the most frequent. */
const WEIGHTS: Readonly<Record<string, readonly number[]>> = {
  publishMessages: [20, 40],
  publishFlow: [0, 0, 10, 20],
  publishFlowBatch: [0, 0, 0, 10],
  receive: [90, 150],
  settle: [0, 15, 30],
  ack: [20, 40, 80],
  nack: [0, 10, 20],
  recordSteps: [0, 30, 80],
  recordStepBatch: [0, 20],
  addChildren: [0, 40],
  getStepChanges: [0, 5],
  resumeJob: [0, 30],
  updateJob: [0, 10, 20],
  sendSignal: [0, 20, 40],
  appendOutput: [0, 30, 60],
  readOutput: [0, 10],
  getOutputChecksums: [0, 3],
  reject: [0, 10, 20],
  redrive: [10, 30],
  cancelRedrive: [0, 40, 40],
  replayMessage: [0, 40, 40],
  cancelMove: [0, 20],
  unsubscribe: [0, 10],
  deleteToken: [10],
  resumeTopic: [20],
  seedCreateTopic: [10],
  seedPop: [0, 0, 10],
  putTopic: [1],
  deleteTopic: [0, 0, 2],
  pauseTopic: [0, 0, 2],
  resumeRestored: [0, 1],
};
const WRITE_WEIGHTS = [0, 0, 2, 8];
const READ_WEIGHTS = [0, 0, 0, 1];

const PHASES = 3;
const STEPS_PER_PHASE = 70;

/** Generates scenarios of several phases. The seed selects the features of each phase. */
export function scenarios(seed: number): fc.Arbitrary<Scenario> {
  const topics = ['red', 'blue', 'green'].slice(
    0,
    new Swarm(`${seed}`).pick('topics', [1, 2, 2, 3]),
  );
  const phases = Array.from({ length: PHASES }, (_, phase) =>
    phasesOf(new Swarm(`${seed}.${phase}`), topics),
  );
  return fc.record({
    reopener: fc.record({
      isAwaited: fc.boolean(),
      readsBodiesFromLog: fc.boolean(),
      hasTinyCache: fc.boolean(),
    }),
    steps: fc
      .tuple(...phases)
      .map((all) => [...topics.map((topic) => putTopic(topic, {})), ...all.flat()]),
  });
}

/** Generates a phase, which starts with a new budget and new settings for all topics. */
function phasesOf(swarm: Swarm, topics: readonly string[]): fc.Arbitrary<Step[]> {
  const values = new Values(swarm, SCHEMAS, topics);
  const leasesMin = swarm.pick('leases per settlement', [1, 2, 2]);
  const requests = PLACES.flatMap((place) => {
    const { operationId } = place.operation;
    const usual = place.method === 'GET' ? READ_WEIGHTS : WRITE_WEIGHTS;
    const weight = swarm.pick(operationId, WEIGHTS[operationId] ?? usual);
    return weight === 0 ? [] : [{ weight, arbitrary: requestsOf(place, values, leasesMin) }];
  });
  const settings = values.field('settings', TOPIC_SETTINGS);
  const setUp = topics.map((topic) =>
    settings.map((body) => [putTopic(topic, {}), putTopic(topic, body, { 'If-Match': '*' })]),
  );
  const conflicts = conflictsOf(swarm, topics);
  const step = fc.oneof<fc.WeightedArbitrary<Step>[]>(
    ...requests,
    ...conflicts,
    ...eventsOf(swarm),
    {
      weight: swarm.pick('set-budget', [0, 20, 40]),
      arbitrary: budgetsOf(swarm),
    },
  );
  const steps = fc.array(step, { minLength: STEPS_PER_PHASE, maxLength: STEPS_PER_PHASE });
  return fc.tuple(budgetsOf(swarm), fc.tuple(...setUp), steps).map((all) => all.flat(2));
}

const putTopic = (topic: string, body: unknown, headers = {}): RequestStep =>
  toRequest('putTopic', topic, body, headers);

const toRequest = (
  operationId: string,
  topic: string,
  body: unknown,
  headers = {},
): RequestStep => ({
  kind: 'request',
  place: PLACES.find(({ operation }) => operation.operationId === operationId) as Place,
  params: { topic },
  query: {},
  headers,
  body,
  contentType: 'application/json',
  isForced: true,
  leasesMin: 0,
  overlapsNext: false,
});

/** Generates reports of a step conflict and their acceptance, which random fields never form. */
function conflictsOf(swarm: Swarm, topics: readonly string[]): fc.WeightedArbitrary<Step>[] {
  const calls = [{ name: 'a', kind: 'run' }];
  const difference = { kind: 'missing-calls', position: 0, total: 1, calls };
  // The wait began long ago, so a job that dies counts as having died of its conflict.
  const error = { message: 'a', data: { difference, since: new Date(0).toISOString() } };
  const conflict = fc.record({
    name: fc.constantFrom(1, 1, 2).map((number) => `${CONFLICT_STEP_PREFIX}${number}`),
    kind: fc.constant('run'),
    error: fc.constant(error),
    retryInMs: fc.constantFrom(0, 60_000),
  });
  const bodies = {
    recordSteps: fc.record({
      token: placeholders('lease'),
      steps: fc.tuple(conflict),
      suspend: fc.boolean(),
    }),
    changeMessages: fc.constant({ action: 'accept', state: 'all' }),
  };
  const weight = swarm.pick('conflicts', [0, 0, 40]);
  return Object.entries(bodies).map(([operationId, body]) => ({
    weight,
    arbitrary: fc
      .tuple(fc.constantFrom(...topics), body as fc.Arbitrary<unknown>)
      .map(([topic, each]) => ({ ...toRequest(operationId, topic, each), isForced: false })),
  }));
}

/** A small budget makes a few small messages enough to defer work to a later log entry. */
const budgetsOf = (swarm: Swarm): fc.Arbitrary<Step> =>
  fc.record({
    kind: fc.constant('set-budget'),
    steps: fc.constantFrom(...swarm.some('budget steps', [1, 2, 5, 1000])),
    bytes: fc.constantFrom(1, ...swarm.some('budget bytes', [1, 600, 4_194_304])),
  });

/** Generates the steps that are not new requests. */
function eventsOf(swarm: Swarm): fc.WeightedArbitrary<Step>[] {
  const ms = fc.constantFrom(...swarm.some('waits', [1, 100, 999, 1000, 30_000, 86_400_000]));
  const events: [string, number[], Record<string, fc.Arbitrary<unknown>>][] = [
    ['repeat', [5, 15], { index: fc.nat(4) }],
    ['background', [2, 20, 60], {}],
    ['wait', [0, 10, 30], { ms }],
    ['new-term', [0, 0, 3], { ms }],
    ['set-clocks-back', [0, 0, 0, 2], { ms }],
    ['store', [5, 15, 30], { event: fc.constantFrom(...swarm.some('store events', RESTARTS)) }],
    ['flush', [0, 3, 15], { machine: fc.constantFrom('responder', 'follower') }],
    ['compare', [0, 2], {}],
    ['skip-ids', [0, 0, 2], {}],
  ];
  return events.map(([kind, weights, fields]) => ({
    weight: swarm.pick(kind, weights),
    arbitrary: fc.record({ kind: fc.constant(kind), ...fields }) as fc.Arbitrary<Step>,
  }));
}

/** How often a phase may set a query parameter or a header, in tenths. Most of them make a request do less. */
const PARAMETER_SHARES = [0, 0, 0, 1, 1, 2];
const IDEMPOTENCY_KEY_SHARES = [0, 7, 9, 9];

function requestsOf(place: Place, values: Values, leasesMin: number): fc.Arbitrary<RequestStep> {
  const { operationId, parameters = [], requestBody } = place.operation;
  const fieldsIn = (where: string) =>
    fc.record(
      Object.fromEntries(
        parameters
          .filter((parameter) => parameter.in === where)
          .map(({ name, schema }) => {
            if (where === 'path')
              return [name, name === 'id' ? idsOf(place) : values.field(name, schema)];
            // A stream that follows a job would outlast the scenario.
            if (name === 'follow') return [name, fc.constant(false)];
            if (operationId === 'readOutput' && ['after', 'Last-Event-ID'].includes(name))
              return [name, fc.option(placeholders('output-cursor'), { nil: undefined, freq: 2 })];
            const shares = name === 'Idempotency-Key' ? IDEMPOTENCY_KEY_SHARES : PARAMETER_SHARES;
            return [name, values.optional(name, schema, shares)];
          }),
      ),
    );
  const schema = BODY_SCHEMAS[operationId] ?? requestBody?.content['application/json']?.schema;
  const types = Object.keys(requestBody?.content ?? {});
  return fc
    .record({
      kind: fc.constant('request' as const),
      place: fc.constant(place),
      params: fieldsIn('path'),
      query: fieldsIn('query'),
      headers: fieldsIn('header'),
      body: schema === undefined ? fc.constant(undefined) : values.field(operationId, schema),
      contentType: fc.constantFrom(...Array<string>(10).fill('application/json'), ...types),
      isForced: fc.nat(19).map((number) => number === 0),
      leasesMin: fc.constant(
        [
          'receive',
          'recordSteps',
          'recordStepBatch',
          'addChildren',
          'resumeJob',
          'updateJob',
          'appendOutput',
        ].includes(operationId)
          ? 0
          : leasesMin,
      ),
      overlapsNext: fc.nat(4).map((number) => number === 0),
    })
    .map(withProducerHeaders)
    .map(withDedupHeaders)
    .map(withRawBody);
}

/** Generates the IDs of the collection that precedes `{id}` in the path. */
const idsOf = ({ path }: Place): fc.Arbitrary<Placeholder> =>
  placeholders(/(\w+)\/\{id\}/.exec(path)?.[1] as Pool);

/** Sets all three producer headers or none, because the server rejects any other combination. */
function withProducerHeaders(step: RequestStep): RequestStep {
  const { headers } = step;
  const isProducer = headers['Producer-Id'] !== undefined;
  const producer = {
    'Producer-Epoch': isProducer ? (headers['Producer-Epoch'] ?? 0) : undefined,
    'Producer-Sequence': isProducer ? new Placeholder('producer-sequence', 0) : undefined,
  };
  return { ...step, headers: { ...headers, ...producer } };
}

/** Adds the headers without which the server rejects the options of a unique job. */
function withDedupHeaders(step: RequestStep): RequestStep {
  const { 'RRMQ-Dedup-Until': until, 'RRMQ-On-Duplicate': action } = step.headers;
  if ((until ?? action) === undefined) return step;
  const needed = {
    'RRMQ-Dedup-Id': 'a',
    'RRMQ-Dedup-Until': action === 'replace' ? 'started' : until,
  };
  return { ...step, headers: { ...step.headers, ...needed } };
}

/** Sends a raw body if a header sets a message option, because the server rejects those headers otherwise. */
function withRawBody(step: RequestStep): RequestStep {
  const isRaw =
    step.place.operation.operationId === 'publishMessages' &&
    Object.entries(step.headers).some(
      ([name, value]) => name.startsWith('RRMQ-') && value !== undefined,
    );
  return isRaw && !step.isForced ? { ...step, contentType: 'text/plain' } : step;
}
