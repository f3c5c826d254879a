import {
  RESULT_BYTES_MAX,
  STEP_ERROR_BYTES_MAX,
  type StepUpdateBody,
  type V1BodyOf,
  type V1ReplyOf,
} from '@rrmq/contract';
import {
  type Command,
  type QueueResult,
  type StepUpdate,
  bufferOf,
  commandEffect,
  proposeWhole,
} from '@rrmq/queue';
import type { Outcome } from '@rrmq/raft';
import { checkTransfer } from '../../access/transfers.ts';
import type { Call, MaybeReply } from '../../call.ts';
import { NOT_COMMITTED_IN_TIME, groupError } from '../../errors.ts';
import { JsonBytes } from '../../json/parse-json.ts';
import { queueError } from '../../queue-errors.ts';
import { ErrorReply, invalidBody, jsonReply, jsonTextReply } from '../../reply.ts';
import type { Handlers, Input } from '../../v1-api.ts';
import { parseLeaseToken, storedJson, truncateReason } from '../consuming/settlements.ts';
import { checkDeliverAt, newMessage } from '../publishing/new-messages.ts';
import { propose, retryOrFail, withTopic } from '../shared/proposals.ts';
import { describeJobStep } from './job-steps.ts';

/** The length of the reason that lists show for a failed step. The whole error is stored beside it. */
const STEP_REASON_BYTES = 512;

/** Handlers that record the durable steps of leased jobs. */
export const recordingCalls = { recordSteps, recordStepBatch } satisfies Partial<Handlers>;

type RecordSteps = Extract<Command, { readonly kind: 'record-steps' }>;

function recordSteps(call: Call, { topic, body }: Input<'recordSteps'>): MaybeReply {
  const command = parseCommand(call, topic, body, '');
  if (command instanceof ErrorReply) return command;
  return withTopic(call, topic, () =>
    propose(call, command, (result) => {
      const recorded = handleResult(call, command, result);
      return recorded instanceof ErrorReply ? recorded : jsonReply(200, recorded);
    }),
  );
}

function recordStepBatch(call: Call, { topic, body }: Input<'recordStepBatch'>): MaybeReply {
  const commands: RecordSteps[] = [];
  for (const [at, job] of body.jobs.entries()) {
    const command = parseCommand(call, topic, job, `jobs.${at}.`);
    if (command instanceof ErrorReply) return command;
    commands.push(command);
  }
  return withTopic(call, topic, () => proposeEach(call, commands));
}

/**
 * Proposes one command per job. Once any is in the log, every error belongs to one job, because an error for the whole
 * request would claim that no job was recorded.
 */
function proposeEach(call: Call, commands: readonly RecordSteps[]): undefined {
  const items = commands.map(() => '');
  let left = commands.length;
  let isAllRefused = true;
  call.waitReason = undefined;
  for (const [at, command] of commands.entries()) {
    proposeWhole(call.node, command, commandEffect(command), (outcome) => {
      const item = handleOutcome(call, command, outcome);
      items[at] =
        item instanceof ErrorReply ? `{"error":${item.body}}` : JSON.stringify({ recorded: item });
      left -= 1;
      isAllRefused &&= outcome.kind === 'refused';
      if (left > 0) return;
      if (isAllRefused && outcome.kind === 'refused')
        retryOrFail(call, outcome.reason, () => proposeEach(call, commands));
      else call.respond(jsonTextReply(200, `{"jobs":[${items.join(',')}]}`));
    });
  }
}

function parseCommand(
  call: Call,
  topic: string,
  body: V1BodyOf<'recordSteps'>,
  path: string,
): RecordSteps | ErrorReply {
  const steps: StepUpdate[] = [];
  for (const [at, given] of body.steps.entries()) {
    const step = parseUpdate(call, given, `${path}steps.${at}.`);
    if (step instanceof ErrorReply) return step;
    steps.push(step);
  }
  const { token, part } = parseLeaseToken(body.token);
  return {
    kind: 'record-steps',
    topic,
    token: Buffer.from(token),
    steps,
    ...(part && { part: part.first }),
    ...(body.suspend === true && { suspend: true }),
    ...(body.lastOrder !== undefined && { lastOrder: body.lastOrder }),
  };
}

function parseUpdate(call: Call, given: StepUpdateBody, path: string): StepUpdate | ErrorReply {
  const { name, kind, result, error, caught = false, message } = given;
  const durationMs = given.runMs ?? given.timeoutMs ?? given.sleepMs;
  const step = { name, kind, ...(durationMs !== undefined && { durationMs }) };
  if (result !== undefined) {
    const json = storedJson(result, `${path}result`, RESULT_BYTES_MAX);
    return json instanceof ErrorReply ? json : { result: bufferOf(json), ...step };
  }
  if (error !== undefined) {
    const { data, ...texts } = error;
    const rest = data instanceof JsonBytes ? `,"data":${bufferOf(data).toString()}` : '';
    const json = `${JSON.stringify(texts).slice(0, -1)}${rest}}`;
    if (Buffer.byteLength(json) > STEP_ERROR_BYTES_MAX)
      return invalidBody(
        `${path}error must be at most ${STEP_ERROR_BYTES_MAX} bytes of JSON. Shorten its stack trace.`,
      );
    return {
      ...step,
      failure: {
        error: json,
        reason: truncateReason(error.message, STEP_REASON_BYTES),
        isCaught: caught,
      },
    };
  }
  if (message === undefined) return step;
  const { topic, ...fields } = message;
  const parsed = checkTransfer(call.grant, { to: topic }) ?? newMessage(fields, `${path}message.`);
  if (parsed instanceof ErrorReply) return parsed;
  return checkDeliverAt(call.node, [parsed]) ?? { ...step, child: { topic, message: parsed } };
}

type Recorded = V1ReplyOf<'recordSteps'> | ErrorReply;

function handleOutcome(call: Call, command: RecordSteps, outcome: Outcome<QueueResult>): Recorded {
  if (outcome.kind === 'committed') return handleResult(call, command, outcome.result);
  return outcome.kind === 'unknown' ? NOT_COMMITTED_IN_TIME : groupError(call, outcome.reason);
}

/** Updates the list of workers and returns the response for one job. */
function handleResult(call: Call, { topic, token }: RecordSteps, result: QueueResult): Recorded {
  if (!result.ok) {
    const { code, topic: to, step: name = '' } = result;
    return queueError(code === 'unknown-topic' && to !== undefined ? 'unknown-target' : code, {
      topic: to ?? topic,
      to,
      name,
    });
  }
  if (result.kind !== 'steps-recorded')
    throw new TypeError(`Unexpected result "${result.kind}" for durable steps.`);
  const { flows } = call.node.queue;
  const { flow, positions, suspended } = result;
  call.node.workers.recordedSteps(call, topic, token, suspended);
  const { lastOrder } = flows.find(flow) ?? {};
  if (suspended) return { suspended, lastOrder: lastOrder ?? 0, steps: [] };
  // A later entry may already have removed the job.
  if (lastOrder === undefined) return queueError('lease-lost', { topic });
  const topics = flows.topicsOf(flow);
  const steps = positions.map((position) =>
    describeJobStep(call, flows.step(flow, position), topics),
  );
  return { suspended, lastOrder, steps: steps.filter((step) => step !== undefined) };
}
