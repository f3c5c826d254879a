// Explains what `rrmq jobs accept` does with each kind of step conflict.
import type { BulkResult } from '@rrmq/client';
import {
  type ConflictGroup,
  describeAcceptance,
  explainObstacle,
  listAcceptable,
} from '@rrmq/contract/internal';
import { Failure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import type { Session } from '../../session.ts';
import { onOneLine, warn, wrap } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';

const describeExample = ({ topic, messageId }: ConflictGroup): string =>
  `such as ${messageId} in "${topic}"`;

function describeCalls(group: ConflictGroup): string[] {
  const { id, jobs, calls = [], added = [], total = 0 } = group;
  if (group.kind === 'other-bodies')
    return [
      `Difference ${id}: the handler passes other bodies to this call of ${formatQuantity(jobs, 'job')}, ${describeExample(group)}:`,
      ...calls.map(({ name, kind }) => `  ${kind} ${JSON.stringify(name)} (matched by position)`),
    ].map((line) => onOneLine(line));
  const unlisted = total - calls.length;
  return [
    `Difference ${id}: the handler has not repeated these recorded calls of ${formatQuantity(jobs, 'job')}, ${describeExample(group)}:`,
    ...calls.map(
      ({ name, kind }, at) =>
        `  ${kind} ${JSON.stringify(name)} (${at === 0 ? 'expected next' : 'not reached'})`,
    ),
    ...(unlisted > 0 ? [`  and ${formatQuantity(unlisted, 'later call')}`] : []),
    ...(added.length > 0 ? ['It makes these new calls instead, which will run:'] : []),
    ...added.map(({ name, kind }) => `  ${kind} ${JSON.stringify(name)}`),
  ].map((line) => onOneLine(line));
}

/** Prints the calls that will be skipped, on standard error so that every output format has them. */
export function showConflicts({ io }: Session, preview: BulkResult): void {
  const groups = listAcceptable(preview);
  const paragraphs = describeAcceptance(preview).flatMap((note) => wrap(io, note));
  for (const line of [...groups.flatMap(describeCalls), ...paragraphs])
    io.stderr.write(`${line}\n`);
  for (const group of preview.conflicts ?? []) {
    if (group.kind === 'missing-calls' || groups.includes(group)) continue;
    const jobs = `${formatQuantity(group.jobs, 'job')}, ${describeExample(group)},`;
    const obstacle = explainObstacle(group.kind, 'add --match-by-position');
    warn(io, `${jobs} cannot be accepted, because ${obstacle}`);
  }
  for (const { topic, refusal } of preview.topics.filter((row) => row.refusal !== undefined))
    warn(
      io,
      `Topic "${topic}" does not accept some of the dead jobs, so they stay unchanged. Run \`rrmq topic show ${topicArgument(topic)}\` to check whether it is paused, is full or has a job size limit. [${refusal}]`,
    );
}

/** Fails if a selected job still has its conflict, or has stayed dead. */
export function checkAccepted(preview: BulkResult, result: BulkResult): void {
  // The real run may not have selected the jobs that its preview had ruled out.
  const left = Math.max(preview.matched - preview.changed, result.matched - result.changed);
  if (left === 0) return;
  throw new Failure(
    `${formatQuantity(left, 'job')} could not be accepted.`,
    'Follow the advice in the warnings, or pass --dry-run to see which jobs still have a conflict.',
  );
}
