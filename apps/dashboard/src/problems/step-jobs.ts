// Counts the jobs whose steps fail or conflict with their handler. The statistics of a topic lack them, so this takes a scan.
import { useState } from 'preact/hooks';
import { call } from '../api.ts';
import { changes, isVisible, pauseBetweenPolls } from '../polling.ts';
import { useAsyncEffect, useStore } from '../store.ts';
import { type Count, chooseCountPause } from './affected-work.ts';
import type { Problem } from './problem-groups.ts';

interface StepJobs extends Count {
  /** Follows the number in a list of counts. */
  readonly state: string;
  readonly noun: string;
}

export const isAboutSteps = ({ action, jobs, endedAt }: Problem): boolean =>
  endedAt === undefined && (action === 'accept' || jobs?.state === 'step-retrying');

/** Keeps the number of such jobs in the topic of a problem up to date. Returns `undefined` while it is unknown. */
export function useStepJobs(problem: Problem | undefined): StepJobs | undefined {
  const { topic, state, waitsFor } = problem?.jobs ?? {};
  const isConflict = problem?.action === 'accept';
  const query = { topic, state, ...(isConflict && { waitsFor }) };
  const subject = JSON.stringify(query);
  const [counted, setCounted] = useState<(Count & { subject: string }) | undefined>(undefined);
  const visible = useStore(isVisible);
  useAsyncEffect(
    async (signal) => {
      if (topic === undefined || !visible) return;
      while (!signal.aborted) {
        const startedMs = performance.now();
        const found = await call<'countMessages'>('count', { query, signal }).catch(
          () => undefined,
        );
        if (signal.aborted) return;
        setCounted(found && { count: found.count, isComplete: found.complete, subject });
        await pauseBetweenPolls(...chooseCountPause(performance.now() - startedMs), signal);
      }
    },
    [subject, visible, useStore(changes)],
  );
  if (counted?.subject !== subject) return undefined;
  return isConflict
    ? { ...counted, state: 'with a conflict', noun: 'affected job' }
    : { ...counted, state: 'with a retrying step', noun: 'affected job' };
}
