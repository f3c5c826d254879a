import { OUTPUT_VALUE_BYTES_MAX, type V1BodyOf, type V1ReplyOf } from '@rrmq/contract';
import { type QueueResult, commandEffect, commandFeature } from '@rrmq/queue';
import {
  type JobOutput,
  type OutputItem,
  bufferOf,
  proposeLaterPart,
  proposeWhole,
} from '@rrmq/queue/internal';
import type { Outcome } from '@rrmq/raft';
import { checkFeature } from '../../node/cluster-version.ts';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import { ErrorReply, jsonReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { retryOrFail, withTopic } from '../../request/proposals.ts';
import { queueError } from '../../request/queue-errors.ts';
import { parseLeaseToken, storedJson } from '../consuming/settlements.ts';

const DROPPED: OutputItem = { kind: 'dropped' };

/** The state of a request, which takes several log entries if it exceeds the budget of one. */
interface Progress {
  readonly topic: string;
  /** The jobs that have no status yet. */
  readonly jobs: readonly JobOutput[];
  /** The statuses so far. It is absent until an entry has taken effect. */
  readonly done?: V1ReplyOf<'appendOutput'>['jobs'];
  readonly isDiskFull?: true;
}

export function appendOutput(call: Call, { topic, body }: Input<'appendOutput'>): MaybeReply {
  const jobs: JobOutput[] = [];
  for (const given of body.jobs) {
    const job = parseJob(given, jobs.length);
    if (job instanceof ErrorReply) return job;
    jobs.push(job);
  }
  // Output is not sent through `propose`, which checks the version of other commands.
  const outdated = checkFeature(call.node, commandFeature({ kind: 'append-output', topic, jobs }));
  return outdated ?? withTopic(call, topic, () => proposeRest(call, { topic, jobs }));
}

function parseJob(
  given: V1BodyOf<'appendOutput'>['jobs'][number],
  at: number,
): JobOutput | ErrorReply {
  const items: OutputItem[] = [];
  for (const { value, step } of given.events) {
    if (value === undefined) {
      items.push(step === undefined ? DROPPED : { kind: 'restart', step });
      continue;
    }
    const json = storedJson(
      value,
      `jobs.${at}.events.${items.length}.value`,
      OUTPUT_VALUE_BYTES_MAX,
    );
    if (json instanceof ErrorReply) return json;
    items.push({ kind: 'value', value: bufferOf(json), ...(step !== undefined && { step }) });
  }
  const { token, part } = parseLeaseToken(given.token);
  return {
    token: Buffer.from(token),
    offset: given.offset,
    items,
    ...(part && { part: part.first }),
  };
}

function proposeRest(call: Call, progress: Progress): undefined {
  const command = { kind: 'append-output', topic: progress.topic, jobs: progress.jobs } as const;
  const propose = progress.done === undefined ? proposeWhole : proposeLaterPart;
  call.waitReason = undefined;
  propose(call.node, command, commandEffect(command), (outcome) =>
    call.respond(handleOutcome(call, progress, outcome)),
  );
}

function handleOutcome(call: Call, progress: Progress, outcome: Outcome<QueueResult>): MaybeReply {
  const { topic, jobs, isDiskFull } = progress;
  if (outcome.kind === 'unknown') return NOT_COMMITTED_IN_TIME;
  if (outcome.kind === 'refused') {
    // A worker acks only after its output, so a refusal would keep it from freeing any space.
    if (outcome.reason === 'disk-full' && !isDiskFull)
      return proposeRest(call, { ...progress, jobs: jobs.map(dropValues), isDiskFull: true });
    if (progress.done !== undefined) return NOT_COMMITTED_IN_TIME;
    retryOrFail(call, outcome.reason, () => proposeRest(call, progress));
    return undefined;
  }
  const { result } = outcome;
  if (!result.ok) return queueError(result.code, { topic });
  if (result.kind !== 'output-appended')
    throw new TypeError(`Unexpected result "${result.kind}" for output.`);
  for (const { token } of jobs.filter((_, at) => result.statuses[at] === 'stored'))
    call.node.workers.progressed(call, topic, token);
  const done = (progress.done ?? []).concat(
    result.statuses.map((status) => ({
      status: isDiskFull && status === 'stored' ? 'disk-full' : status,
    })),
  );
  const rest = jobs.slice(result.statuses.length);
  if (rest.length === 0) return jsonReply(200, { jobs: done });
  return call.isDone ? undefined : proposeRest(call, { ...progress, jobs: rest, done });
}

const dropValues = (job: JobOutput): JobOutput => ({
  ...job,
  items: job.items.map((item) => (item.kind === 'value' ? DROPPED : item)),
});
