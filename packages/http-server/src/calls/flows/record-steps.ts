import { type QueueResult, commandEffect } from '@rrmq/queue';
import { proposeWhole } from '@rrmq/queue/internal';
import type { Outcome } from '@rrmq/raft';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import { ErrorReply, jsonTextReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Handlers, Input } from '../../request/handler-types.ts';
import { groupError } from '../../request/leader-errors.ts';
import { propose, retryOrFail, withTopic } from '../../request/proposals.ts';
import { queueError } from '../../request/queue-errors.ts';
import { ChangesEncoder } from './step-changes.ts';
import { describeJobStep } from './step-text.ts';
import { type JobRequest, parseJobRequest } from './step-updates.ts';

/** Handlers that record the durable steps of leased jobs. */
export const recordingCalls = { recordSteps, recordStepBatch } satisfies Partial<Handlers>;

function recordSteps(call: Call, { topic, body }: Input<'recordSteps'>): MaybeReply {
  const job = parseJobRequest(call, topic, body, '');
  if (job instanceof ErrorReply) return job;
  return withTopic(call, topic, () =>
    propose(call, job.command, (result) =>
      afterChildren(call, job, result.ok, () => {
        const recorded = handleResult(call, job, result, new ChangesEncoder(call));
        call.respond(recorded instanceof ErrorReply ? recorded : jsonTextReply(200, recorded));
      }),
    ),
  );
}

/**
 * Tries to publish the children of a request, and then calls `then`. They wait for the result of the steps, because a
 * conflicting step must get no children. Their own outcome is ignored, because the response counts the published ones.
 */
function afterChildren(
  call: Call,
  { children }: JobRequest,
  isRecorded: boolean,
  then: () => void,
): undefined {
  if (children === undefined || !isRecorded) then();
  else proposeWhole(call.node, children, commandEffect(children), then);
}

function recordStepBatch(call: Call, { topic, body }: Input<'recordStepBatch'>): MaybeReply {
  const jobs: JobRequest[] = [];
  for (const [at, given] of body.jobs.entries()) {
    const job = parseJobRequest(call, topic, given, `jobs.${at}.`);
    if (job instanceof ErrorReply) return job;
    jobs.push(job);
  }
  return withTopic(call, topic, () => proposeEach(call, jobs));
}

/**
 * Proposes one command per job. Once any is in the log, every error belongs to one job, because an error for the whole
 * request would claim that no job was recorded.
 */
function proposeEach(call: Call, jobs: readonly JobRequest[]): undefined {
  const items = jobs.map(() => '');
  const changes = new ChangesEncoder(call);
  let left = jobs.length;
  let isAllRefused = true;
  call.waitReason = undefined;
  for (const [at, job] of jobs.entries()) {
    const end = (outcome: Outcome<QueueResult>): void => {
      const item = handleOutcome(call, job, outcome, changes);
      items[at] = item instanceof ErrorReply ? `{"error":${item.body}}` : `{"recorded":${item}}`;
      left -= 1;
      isAllRefused &&= outcome.kind === 'refused';
      if (left > 0) return;
      if (isAllRefused && outcome.kind === 'refused')
        retryOrFail(call, outcome.reason, () => proposeEach(call, jobs));
      else call.respond(jsonTextReply(200, `{"jobs":[${items.join(',')}]}`));
    };
    proposeWhole(call.node, job.command, commandEffect(job.command), (outcome) => {
      const isRecorded = outcome.kind === 'committed' && outcome.result.ok;
      afterChildren(call, job, isRecorded, () => end(outcome));
    });
  }
}

function handleOutcome(
  call: Call,
  job: JobRequest,
  outcome: Outcome<QueueResult>,
  changes: ChangesEncoder,
): string | ErrorReply {
  if (outcome.kind === 'committed') return handleResult(call, job, outcome.result, changes);
  return outcome.kind === 'unknown' ? NOT_COMMITTED_IN_TIME : groupError(call, outcome.reason);
}

/** Returns the error for a command that records steps or publishes children for a job of `topic`. */
export function explainRefusal(
  refused: Extract<QueueResult, { ok: false }>,
  topic: string,
): ErrorReply {
  const { code, topic: to, step: name = '' } = refused;
  return queueError(code === 'unknown-topic' && to !== undefined ? 'unknown-target' : code, {
    topic: to ?? topic,
    to,
    name,
  });
}

/** Updates the list of workers and returns the JSON response for one job. */
function handleResult(
  call: Call,
  { command, afterRevision }: JobRequest,
  result: QueueResult,
  changes: ChangesEncoder,
): string | ErrorReply {
  const { topic, token } = command;
  if (!result.ok) return explainRefusal(result, topic);
  if (result.kind !== 'steps-recorded')
    throw new TypeError(`Unexpected result "${result.kind}" for durable steps.`);
  const { flows } = call.node.queue;
  const { positions, suspended } = result;
  call.node.workers.progressed(call, topic, token, suspended);
  const flow = flows.find(result.flow);
  // A later entry may already have removed the job.
  if (flow === undefined && !suspended) return queueError('lease-lost', { topic });
  const start = `{"suspended":${suspended},"lastOrder":${flow?.lastOrder ?? 0},"steps":`;
  if (afterRevision !== undefined) {
    const sent = new Set(positions.filter((_, at) => command.steps[at]?.result !== undefined));
    return `${start}[],"changes":${changes.encode(flow, afterRevision, sent)}}`;
  }
  if (suspended) return `${start}[]}`;
  const topics = flows.topicsOf(result.flow);
  const steps = positions.flatMap(
    (position) =>
      describeJobStep(call, result.flow, flows.step(result.flow, position), topics) ?? [],
  );
  return `${start}${JSON.stringify(steps)}}`;
}
