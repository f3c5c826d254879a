// Selects the text that an entry shows for its problems.
import { formatSpan, percentText } from '../format.ts';
import { ALERTS } from '../topics/setting-groups.ts';
import { type Problem, dropRepeats } from './problem-groups.ts';

export type AdviceItem = Problem['adviceItems'][number];

export const labelOf = ({ kind }: Problem): string =>
  kind === 'dead-hook-failing' ? 'onDead failing' : kind.replaceAll('-', ' ');

export const toneOf = ({ severity }: Problem): string => (severity === 'critical' ? 'bad' : 'warn');

/** Returns the threshold that a title omits, such as `10%`. */
export function formatLimit({ threshold }: Problem): string | undefined {
  const setting = ALERTS.settings.find(({ path }) => path === threshold?.setting);
  if (setting === undefined || threshold === undefined) return undefined;
  return (setting.kind === 'fraction' ? percentText : formatSpan)(threshold.limit);
}

const dependsOnStart = ({ code, remark }: AdviceItem): boolean =>
  code === 'outage-start' || code === 'missed-start' || remark === 'other-errors';

/** Returns the advice of a problem. Its count of jobs that are left out is wrong if the entry redrives more errors. */
function listAdvice({ adviceItems, jobs }: Problem, problems: readonly Problem[]): AdviceItem[] {
  const own = jobs?.cause?.split('\n');
  const addsErrors = ({ action, jobs: other }: Problem): boolean =>
    action === 'redrive' && !other?.cause?.split('\n').every((cause) => own?.includes(cause));
  const isWidened = own !== undefined && problems.some(addsErrors);
  return adviceItems.filter(({ remark }) => !isWidened || remark !== 'other-errors');
}

/** Returns each item of advice once. Of those that depend on the start of a redrive, the earliest is kept. */
export function mergeAdvice(problems: readonly Problem[]): AdviceItem[] {
  const startOf = ({ jobs }: Problem): string => jobs?.since ?? '';
  const byStart = problems
    .toSorted((a, b) => startOf(a).localeCompare(startOf(b)))
    .flatMap((each) => listAdvice(each, problems));
  const items = problems
    .flatMap((each) => listAdvice(each, problems))
    .map(
      (item) =>
        (dependsOnStart(item) &&
          byStart.find(({ code, remark }) => code === item.code && remark === item.remark)) ||
        item,
    );
  return dropRepeats(items, ({ text }) => text);
}

/** Returns whether advice is about a threshold, or about a start that the redrive sets by itself. */
export const isSecondary = ({ code }: AdviceItem): boolean =>
  code === 'raise-threshold' || code === 'outage-start';

/** Returns whether advice says that a redrive may miss the start of its outage. */
export const isCaveat = ({ code }: AdviceItem): boolean =>
  code === 'missed-start' || code === 'review-earlier';

/** Returns whether advice says that a redrive may not select exactly the jobs of its outage. */
export const limitsRedrive = (item: AdviceItem): boolean =>
  isCaveat(item) || item.remark === 'other-errors';
