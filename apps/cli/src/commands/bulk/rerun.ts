// Previews and confirms a redrive that reruns jobs from a durable step.
import type { BulkResult } from '@rrmq/client';
import { describeRepeatedChildren } from '@rrmq/contract/internal';
import { defined } from '../../command.ts';
import type { Session } from '../../session.ts';
import { field } from '../../terminal/drawing.ts';
import { warn } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import { reportChange, withCascade } from './cascades.ts';
import { findUnknown } from './redrive-ids.ts';

interface Rerun {
  readonly topic: string;
  readonly ids: readonly string[];
  readonly fromStep: string;
  readonly to: string | undefined;
  readonly isDryRun: boolean;
  readonly confirm: ((question: string) => Promise<void>) | undefined;
}

const ALTERNATIVE = 'To repeat only the dead children, redrive without --from-step.';

/** Reruns the given dead letters and reports the result. The IDs that are not dead letters are returned in `unknown`. */
export async function rerunFromStep(
  session: Session,
  { isDryRun, confirm, ...selection }: Rerun,
): Promise<BulkResult & { readonly unknown: readonly string[] }> {
  const { io, client, call } = session;
  const { topic, ids, fromStep, to = topic } = selection;
  const describe = ({ changed }: BulkResult): string =>
    `${formatQuantity(changed, 'job')} to "${to}" to rerun from step "${fromStep}"`;
  const preview = await client.jobs.redrive({ ...call, ...selection, dryRun: true });
  const unknown = await findUnknown(
    (each) => client.jobs.redrive({ ...call, ...each, topic }),
    ids,
  );
  await showForgotten(session, preview);
  const forgotten = (preview.forgottenSteps ?? []).flatMap(({ steps }) => steps);
  const repeated = describeRepeatedChildren(forgotten, ALTERNATIVE);
  if (repeated !== undefined) warn(io, repeated);
  const hasWork = !isDryRun && preview.changed > 0;
  if (hasWork) await confirm?.(withCascade(`Move ${describe(preview)}?`, preview));
  // The cursor leaves out a job that has failed again since the preview, because its steps may have changed.
  const result = hasWork
    ? await client.jobs.redrive({ ...call, ...selection, ...defined({ cursor: preview.cursor }) })
    : preview;
  await reportChange(session, result, {
    isDryRun,
    text: `${isDryRun ? 'Would move' : 'Moved'} ${describe(result)}.`,
    record: { topic, to, fromStep, moved: result.changed, forgottenSteps: preview.forgottenSteps },
    columns: ['moved'],
  });
  return { ...result, unknown };
}

async function showForgotten(
  { io, output }: Session,
  { changed, forgottenSteps = [] }: BulkResult,
): Promise<void> {
  if (!output.isTable) return;
  const rows = forgottenSteps.flatMap(({ id, steps }) => steps.map((step) => ({ id, ...step })));
  if (rows.length > 0)
    await output.records(rows, [
      { ...field('id', 'job'), keepIntact: true },
      field('name', 'step to forget'),
      field('kind'),
      field('recordedIn', 'recorded in'),
    ]);
  if (forgottenSteps.length < changed)
    warn(
      io,
      `The steps of ${formatQuantity(changed - forgottenSteps.length, 'job')} are not listed, because the list is too long or your token lacks the read scope.`,
    );
}
