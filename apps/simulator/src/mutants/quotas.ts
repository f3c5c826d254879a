import type { Mutant } from './mutant.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'window-ignores-next-cost',
    what: 'a job starts while the window has any room, although its cost does not fit',
    patches: [
      {
        file: 'queue/src/state/limits/meter.ts',
        within: 'findWindowTime',
        find: '+ amount',
        replace: '+ 1',
      },
    ],
  },
  {
    name: 'late-refund-frees-newer-slice',
    what: 'a refund goes to the newest slice of a window, although the slice that paid may have expired',
    patches: [
      {
        file: 'queue/src/state/limits/meter.ts',
        within: 'refundMeter',
        find: 'const slice = meter.window[index];',
        replace: 'const slice = meter.window.at(index);',
      },
    ],
  },
  {
    name: 'excess-cost-not-charged',
    what: 'a report above the estimate is confirmed, but uses none of the limit',
    patches: [
      {
        file: 'queue/src/lifecycle/costs.ts',
        find: 'chargeMeter(meter, rate, added)',
        replace: 'meter',
      },
    ],
  },
  {
    name: 'snooze-pauses-no-sharing-topic',
    what: 'a release with the scope `topic` pauses the rates only if it comes from their owner',
    patches: [
      {
        file: 'queue/src/lifecycle/costs.ts',
        within: 'pauseRates',
        find: 'topic.findRateOwner()',
        replace: 'topic',
      },
    ],
  },
];

/** Bugs in the rates that topics share, and in the costs of jobs. */
export const QUOTA_MUTANTS = BUGS.map((bug): Mutant => ({
  ...bug,
  needsWorkflows: true,
  needsQuotas: true,
}));
