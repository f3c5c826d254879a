import { describeRejectionLoss } from '@rrmq/contract/internal';
import { call, topicPath } from '../api.ts';
import { useDryRun } from '../components/cascade.tsx';
import { Problem } from '../components/notices.tsx';

interface Rejected {
  readonly topic: string;
  readonly changed: number;
}

async function findLosses(rows: readonly Rejected[], signal: AbortSignal): Promise<string[]> {
  const losses: string[] = [];
  for (const { topic, changed } of rows) {
    const found = await call<'getTopic'>(topicPath(topic), { signal });
    const loss = describeRejectionLoss(found, changed);
    if (loss !== undefined) losses.push(loss);
  }
  return losses;
}

/** Warns of the dead letters that a topic's `deadRetention` deletes to make room for rejected jobs. */
export function RejectLosses({ rows }: { rows: readonly Rejected[] }) {
  const { result = [], error } = useDryRun((signal) => findLosses(rows, signal));
  return (
    <>
      <Problem error={error} />
      {result.map((loss) => (
        <p key={loss} class="banner bad" role="status">
          {loss}
        </p>
      ))}
    </>
  );
}
