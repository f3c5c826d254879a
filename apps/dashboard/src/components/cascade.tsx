// Shows the jobs that a destructive action takes with it.
import type { Cascading } from '@rrmq/contract';
import { describeCascade } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { useAsyncEffect } from '../store.ts';
import { Problem } from './notices.tsx';

export const DRY_RUN = { query: { dryRun: true } } as const;

export interface DryRun<Result> {
  readonly result?: Result | undefined;
  readonly error?: unknown;
}

/** Runs a dry run whenever `selection` changes. The result for an earlier selection is never returned. */
export function useDryRun<Result>(
  run: (signal: AbortSignal) => Promise<Result>,
  selection = '',
): DryRun<Result> {
  const [last, setLast] = useState<DryRun<Result> & { readonly selection?: string }>({});
  useAsyncEffect(
    async (signal) => {
      const outcome = await run(signal).then(
        (result) => ({ result }),
        (error: unknown) => ({ error }),
      );
      if (!signal.aborted) setLast({ ...outcome, selection });
    },
    [selection],
  );
  return last.selection === selection ? last : {};
}

export function CascadeNotice({ result, error }: DryRun<Cascading | undefined>) {
  if (error !== undefined) return <Problem error={error} />;
  if (result === undefined) return <p class="muted">Counting related jobs…</p>;
  const text = describeCascade(result, 'preview').join(' ');
  return text === '' ? null : (
    <p class="banner warn" role="status">
      {text}
    </p>
  );
}

/** Appends the sentences about a cascade to the report of a finished action. */
export const withCascade = (text: string, result: Cascading): string =>
  [text, ...describeCascade(result, 'result')].join(' ');
