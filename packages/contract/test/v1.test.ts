import { describe, expect, it } from '@jest/globals';
import {
  addMemberBodySchema,
  isProblemCode,
  outcomeOfStatus,
  parseBody,
  problemCodes,
  problemCodesOf,
  problemOf,
  problemSchema,
  transferBodySchema,
  type V1BodyOf,
  type V1Endpoint,
  type V1EndpointName,
  v1Endpoints,
  v1Parameters,
  type V1ReplyOf,
} from '@rrmq/contract';

describe('the /v1 endpoint table', () => {
  it('lists every endpoint', () => {
    const calls = Object.entries(v1Endpoints).map(
      ([name, row]) => `${name}: ${row.method} ${row.path} (${row.access}, ${row.answeredBy})`,
    );
    expect(calls).toEqual([
      'listTopics: GET /v1/topics (any-token, any-node)',
      'getTopic: GET /v1/topics/:topic (any-token, any-node)',
      'putTopic: PUT /v1/topics/:topic (manage, leader)',
      'patchTopic: PATCH /v1/topics/:topic (manage, leader)',
      'deleteTopic: DELETE /v1/topics/:topic (manage, leader)',
      'pauseTopic: POST /v1/topics/:topic/pause (manage, leader)',
      'resumeTopic: POST /v1/topics/:topic/resume (manage, leader)',
      'purgeTopic: POST /v1/topics/:topic/purge (manage, leader)',
      'publishMessages: POST /v1/topics/:topic/messages (publish, leader)',
      'receive: POST /v1/topics/:topic/receive (receive, leader)',
      'streamMessages: GET /v1/topics/:topic/stream (receive, leader)',
      'settle: POST /v1/topics/:topic/settle (receive, leader)',
      'ack: POST /v1/topics/:topic/ack (receive, leader)',
      'nack: POST /v1/topics/:topic/nack (receive, leader)',
      'release: POST /v1/topics/:topic/release (receive, leader)',
      'reject: POST /v1/topics/:topic/reject (receive, leader)',
      'extend: POST /v1/topics/:topic/extend (receive, leader)',
      'checkLeases: POST /v1/topics/:topic/leases/check (receive, leader)',
      'progress: POST /v1/topics/:topic/progress (receive, leader)',
      'updateJob: POST /v1/topics/:topic/update (receive, leader)',
      'replayMessage: POST /v1/topics/:topic/messages/:id/replay (manage, leader)',
      'peekMessages: GET /v1/topics/:topic/messages (receive, any-node)',
      'getMessage: GET /v1/topics/:topic/messages/:id (receive, any-node)',
      'patchMessage: PATCH /v1/topics/:topic/messages/:id (manage, leader)',
      'cancelMessage: DELETE /v1/topics/:topic/messages/:id (manage, leader)',
      'redrive: POST /v1/topics/:topic/dead/redrive (manage, leader)',
      'cancelRedrive: DELETE /v1/topics/:topic/dead/redrive (manage, leader)',
      'exportMessages: GET /v1/topics/:topic/export (receive, any-node)',
      'changeMessages: POST /v1/topics/:topic/bulk (manage, leader)',
      'exportAllTopics: GET /v1/export (receive, any-node)',
      'changeAllTopics: POST /v1/bulk (manage, leader)',
      'startMove: POST /v1/topics/:topic/moves (manage, leader)',
      'listMoves: GET /v1/topics/:topic/moves (any-token, any-node)',
      'cancelMove: DELETE /v1/topics/:topic/moves (manage, leader)',
      'publishFlow: POST /v1/flows (publish, leader)',
      'listFlows: GET /v1/flows (receive, any-node)',
      'getFlow: GET /v1/flows/:id (receive, any-node)',
      'getFlowStep: GET /v1/flows/:id/steps/:step (receive, any-node)',
      'getDependencies: GET /v1/topics/:topic/messages/:id/dependencies (receive, any-node)',
      'cancelFlow: DELETE /v1/flows/:id (manage, leader)',
      'recordSteps: POST /v1/topics/:topic/steps (receive, leader)',
      'recordStepBatch: POST /v1/topics/:topic/steps/batch (receive, leader)',
      'getStepChanges: POST /v1/topics/:topic/steps/changes (receive, any-node)',
      'resumeJob: POST /v1/topics/:topic/steps/resume (receive, leader)',
      'listSteps: GET /v1/topics/:topic/messages/:id/steps (receive, any-node)',
      'sendSignal: POST /v1/topics/:topic/messages/:id/signals (publish, leader)',
      'watchJob: GET /v1/topics/:topic/messages/:id/watch (receive, any-node)',
      'watchFlow: GET /v1/flows/:id/watch (receive, any-node)',
      'waitForMany: POST /v1/waits (receive, any-node)',
      'getResults: POST /v1/topics/:topic/results (receive, any-node)',
      'appendOutput: POST /v1/topics/:topic/output (receive, leader)',
      'readOutput: GET /v1/topics/:topic/messages/:id/output (receive, any-node)',
      'getOutputChecksums: GET /v1/topics/:topic/messages/:id/output/checksums (receive, any-node)',
      'subscribe: PUT /v1/topics/:topic/subscriptions/:source (manage, leader)',
      'listSubscriptions: GET /v1/topics/:topic/subscriptions (any-token, any-node)',
      'unsubscribe: DELETE /v1/topics/:topic/subscriptions/:source (manage, leader)',
      'putSchedule: PUT /v1/schedules/:name (manage, leader)',
      'getSchedule: GET /v1/schedules/:name (manage, any-node)',
      'listSchedules: GET /v1/schedules (any-token, any-node)',
      'pauseSchedule: POST /v1/schedules/:name/pause (manage, leader)',
      'resumeSchedule: POST /v1/schedules/:name/resume (manage, leader)',
      'runSchedule: POST /v1/schedules/:name/run (manage, leader)',
      'deleteSchedule: DELETE /v1/schedules/:name (manage, leader)',
      'listTokens: GET /v1/tokens (admin, leader)',
      'createToken: POST /v1/tokens (admin, leader)',
      'deleteToken: DELETE /v1/tokens/:id (admin, leader)',
      'getAccess: GET /v1/access (any-token, leader)',
      'getCaller: GET /v1/caller (open, any-node)',
      'putAccess: PUT /v1/access (admin, leader)',
      'getCluster: GET /v1/cluster (any-token, any-node)',
      'clusterEvents: GET /v1/cluster/events (any-token, any-node)',
      'addMember: POST /v1/cluster/members (admin, leader)',
      'removeMembers: DELETE /v1/cluster/members/:ids (admin, leader)',
      'promoteMembers: POST /v1/cluster/members/:ids/promote (admin, leader)',
      'transferLeadership: POST /v1/cluster/leadership (admin, leader)',
      'finalizeUpgrade: POST /v1/cluster/finalize (admin, leader)',
      'getNode: GET /v1/node (any-token, any-node)',
      'watchCluster: GET /v1/cluster/watch (any-token, any-node)',
      'listProblems: GET /v1/problems (any-token, leader)',
      'listWorkers: GET /v1/workers (any-token, leader)',
      'getHistory: GET /v1/history (any-token, leader)',
      'listDeadReasons: GET /v1/topics/:topic/dead/reasons (receive, any-node)',
      'searchCluster: GET /v1/search (receive, any-node)',
      'countMessages: GET /v1/count (receive, any-node)',
      'listRootCauses: GET /v1/dead/causes (receive, any-node)',
      'diagnoseTopic: GET /v1/topics/:topic/diagnosis (any-token, leader)',
      'diagnoseMessage: GET /v1/topics/:topic/messages/:id/diagnosis (receive, leader)',
      'saveBackup: GET /v1/backup (admin, any-node)',
      'restoreBackup: POST /v1/backup (admin, leader)',
      'resumeRestored: POST /v1/backup/resume (admin, leader)',
      'getOpenApi: GET /v1/openapi.json (any-token, any-node)',
    ]);
  });

  it('uses every defined parameter and no others', () => {
    const named = Object.values(v1Endpoints).flatMap((row: V1Endpoint) => row.parameters ?? []);
    expect(new Set(named)).toEqual(new Set(Object.keys(v1Parameters)));
  });

  it('lists all error codes of an endpoint', () => {
    expect(problemCodesOf('getCluster')).toEqual([
      'invalid-body',
      'invalid-parameter',
      'unauthorized',
      'not-acceptable',
      'body-too-large',
      'internal-error',
      'no-leader',
    ]);
    expect(problemCodesOf('deleteTopic')).toEqual([
      'not-leader',
      'invalid-body',
      'invalid-parameter',
      'malformed-path',
      'unauthorized',
      'forbidden',
      'page-not-allowed',
      'unknown-topic',
      'not-acceptable',
      'version-mismatch',
      'body-too-large',
      'key-reused',
      'internal-error',
      'no-leader',
      'leader-unreachable',
      'shutting-down',
      'restoring',
      'overloaded',
      'not-committed-in-time',
    ]);
    expect(problemCodesOf('restoreBackup')).toContain('admin-token-required');
    expect(problemCodesOf('receive')).toContain('malformed-json');
  });

  it('has no unused error codes', () => {
    const names = Object.keys(v1Endpoints) as V1EndpointName[];
    const given = new Set<string>(names.flatMap((name) => problemCodesOf(name)));
    const ofNoCall = Object.keys(problemCodes).filter((code) => !given.has(code));
    expect(ofNoCall).toEqual(['unknown-path', 'method-not-allowed']);
  });

  it('infers bodies and replies', () => {
    const body: V1BodyOf<'transferLeadership'> = { target: 2 };
    const reply: V1ReplyOf<'transferLeadership'> = { leader: 2 };
    const nothing: V1BodyOf<'getCluster'> = undefined;
    // @ts-expect-error: an id is a number
    const wrong: V1BodyOf<'transferLeadership'> = { target: '2' };
    expect([body, reply, nothing, wrong]).toHaveLength(4);
  });
});

describe('problems', () => {
  it.each(Object.entries(problemCodes))(
    '%s has the outcome that its status implies',
    (_code, info) => {
      expect(outcomeOfStatus(info.status)).toBe(info.outcome);
      expect(info.title).toMatch(/^[A-Z][^.]+$/);
    },
  );

  it('have all the fields that a client needs', () => {
    const problem = problemOf('no-leader', 'node 3 knows none');
    expect(problem).toEqual({
      type: 'urn:rrmq:problem:no-leader',
      title: 'Cluster has no leader',
      status: 503,
      code: 'no-leader',
      retryable: true,
      outcome: 'none',
      detail: 'node 3 knows none',
    });
    expect(problemSchema.parse(problem)).toEqual(problem);
  });

  it.each(['x', '😀', 'x😀'])('have a long detail truncated: %s…', (text) => {
    const { detail } = problemOf('invalid-body', text.repeat(500_000));
    expect(detail.length).toBeGreaterThan(297);
    expect(detail.length).toBeLessThanOrEqual(300);
    expect(detail).toMatch(/[x😀]…$/u);
    expect(Buffer.from(detail).toString()).toBe(detail);
    const whole = 'x'.repeat(300);
    expect(problemOf('invalid-body', whole).detail).toBe(whole);
  });

  it('have known codes only', () => {
    expect(isProblemCode('would-lose-quorum')).toBe(true);
    expect(isProblemCode('constructor')).toBe(false);
  });
});

describe('bodies under /v1', () => {
  const address = { ip: '10.0.0.4', port: 7004, internalPort: 8004 };

  it.each([
    { address },
    { address: { ip: '::1', port: 1 } },
    { address: { ip: 'node-4.example.com', port: 65_535 }, as: 'learner', replaces: 3 },
    { address, instanceId: '0123456789abcdef0123456789abcdef' },
  ])('accept %j', (body) => {
    expect(parseBody(addMemberBodySchema, body)).toEqual({ ok: true, value: body });
  });

  it.each<[unknown, string]>([
    [null, 'the body must be an object'],
    [{}, 'address must be an object with ip, port and internalPort'],
    [
      { address: { ...address, ip: 'http://a' } },
      'address.ip must be a host name or an IP address',
    ],
    [{ address: { ...address, port: 0 } }, 'address.port must be a port number'],
    [{ address: { ...address, port: 1.5 } }, 'address.port must be a port number'],
    [
      { address: { ...address, internalPort: 65_536 } },
      'address.internalPort must be a port number',
    ],
    [{ address, as: 'king' }, 'as must be voter or learner'],
    [{ address, replaces: 0 }, 'replaces must be a member ID'],
    [{ address, instanceId: 'x' }, 'instanceId must be 32 hex digits'],
  ])('reject %j with a custom message', (body, text) => {
    expect(parseBody(addMemberBodySchema, body)).toEqual({ ok: false, text });
  });

  it('have an optional leadership target', () => {
    expect(parseBody(transferBodySchema, {})).toEqual({ ok: true, value: {} });
    expect(parseBody(transferBodySchema, { target: 'x' })).toMatchObject({ ok: false });
  });
});
