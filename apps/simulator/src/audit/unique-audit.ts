import type { QueueResult, QueueView } from '@rrmq/queue';
import type { DecodedMessage, DecodedPlainCommand } from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { InvariantViolated } from '../report.ts';
import { DEAD_SYNCS, SYNCS } from '../unique-topics.ts';
import { type Step, peekAll } from './rules.ts';

const PAGE = 100;
/** How long a dead letter may outlast its `maxAgeMs`. */
const REMOVAL_SLACK_MS = 1000;

/**
 * Checks the promises of unique jobs and of the options for dead letters directly, so that a mistake which the reference
 * model shares with the queue is still found.
 */
export function auditUniqueJobs(
  command: DecodedPlainCommand,
  result: QueueResult,
  { view, index, at }: Step,
  coverage: Coverage,
): void {
  if (!view.has(SYNCS)) return;
  const isPublish = command.kind === 'publish' && command.topic === SYNCS && result.ok;
  const [broken] = [
    ...(isPublish ? checkRequests(view, command.messages) : []),
    ...checkDeadLetters(view, at),
  ];
  if (broken !== undefined) throw new InvariantViolated(`entry ${index}: ${SYNCS}: ${broken}`);
  const { deduplicated, replaced, deadRemoved, deadLettered } = view.stats(SYNCS) ?? {};
  if (isPublish && deduplicated) coverage.add('unique-job-absorbed');
  if (isPublish && replaced) coverage.add('unique-job-replaced');
  if (deadRemoved) coverage.add('dead-letter-removed');
  if (deadLettered) coverage.add('dead-letter-copied');
  if (peekAll(view, SYNCS, 'ready', PAGE).some(({ crashes }) => crashes))
    coverage.add('crash-survived');
}

/** Checks that a run will follow each request with the `started` rule. */
function* checkRequests(view: QueueView, messages: readonly DecodedMessage[]): Generator<string> {
  const queued = (['ready', 'delayed'] as const).flatMap((state) =>
    peekAll(view, SYNCS, state, PAGE).map(({ message }) => message),
  );
  for (const { dedupId, job, body } of new Map(
    messages.map((each) => [each.dedupId, each]),
  ).values()) {
    if (job?.dedupUntil !== 'started') continue;
    const runs = queued.filter((each) => (each.job?.links?.original ?? each).dedupId === dedupId);
    if (runs.length === 0) yield `no run follows the request for ${dedupId}`;
    if (job.onDuplicate === 'replace' && !runs.some((each) => each.body.equals(body)))
      yield `the latest body of ${dedupId} will not run`;
  }
}

function* checkDeadLetters(view: QueueView, at: number): Generator<string> {
  const [stats, copies] = [view.stats(SYNCS), view.stats(DEAD_SYNCS)?.ready];
  if (stats === undefined) return;
  const { dead, deadLettered, redriven, deadRemoved = 0 } = stats;
  if (copies !== deadLettered) yield `${deadLettered} dead letters have ${copies} copies`;
  if (deadLettered !== dead + redriven + deadRemoved) yield 'the dead letters do not add up';
  if ((view.nextDue() ?? Infinity) <= at) return;
  const { maxMessages = Infinity, maxAgeMs = Infinity } =
    view.topic(SYNCS)?.settings.deadRetention ?? {};
  const ages = peekAll(view, SYNCS, 'dead', PAGE).map(({ death }) => at - (death?.at ?? at));
  if (dead > maxMessages || Math.max(...ages) > maxAgeMs + REMOVAL_SLACK_MS)
    yield 'the topic keeps more dead letters than its retention allows';
}
