// Converts the jobs of an outage to a problem's filter, command and advice, so that all three agree.
import { type Clocks, timeText } from '../json/message-text.ts';
import type { Finding, Outage } from './finding.ts';
import type { OutageJobs } from './outage-jobs.ts';
import { type AdviceItem, listAdvice } from './problem-fields.ts';
import { formatCount, shellValue } from './wording.ts';

interface Offer {
  readonly filter: { readonly since: string; readonly until?: string; readonly cause?: string };
  /** The same filter as options of the CLI. */
  readonly options: string;
  /** Says which jobs the filter may wrongly leave out or include. */
  readonly caveats: readonly AdviceItem[];
}

/** Describes the redrive of `jobs`. It stops at the log time `endsAt`, if there is one. */
export function describeOffer(
  clocks: Clocks,
  outage: Outage,
  jobs: OutageJobs,
  endsAt?: number,
): Offer {
  const { causes = [], leftOut } = jobs;
  const since = timeText(jobs.since, clocks);
  const until = endsAt === undefined ? undefined : timeText(endsAt, clocks);
  const options = [
    `--since ${since}`,
    ...(until === undefined ? [] : [`--until ${until}`]),
    ...causes.map((cause) => `--cause ${shellValue(cause, 'cause')}`),
  ];
  const caveats: AdviceItem[] = [];
  if (jobs.causes === undefined)
    caveats.push({
      code: 'recover',
      remark: 'other-errors',
      text: 'The outage has too many errors or deaths to list its causes, so the redrive includes every job that died in its period.',
    });
  else if (leftOut > 0)
    caveats.push({
      code: 'recover',
      remark: 'other-errors',
      text: `The redrive leaves out ${formatCount(leftOut, 'job')} that died of other errors at about the same time.`,
    });
  if (outage.mayStartEarlier)
    caveats.push(
      {
        code: 'missed-start',
        text: `The outage may have begun before this leader took over, so jobs that died before ${since} are not included.`,
      },
      { code: 'review-earlier', text: 'Review those too.' },
    );
  return {
    filter: {
      since,
      ...(until && { until }),
      ...(causes.length > 0 && { cause: causes.join('\n') }),
    },
    options: options.join(' '),
    caveats,
  };
}

/** Restricts the redrive that a current finding offers to the jobs of its outage. */
export function limitRedrive(clocks: Clocks, finding: Finding, jobs: OutageJobs): Finding {
  const { details, outage } = finding;
  const offered = details?.fields.action === 'redrive' ? details.fields.jobs : undefined;
  if (details === undefined || outage === undefined || offered === undefined) return finding;
  const { filter, options, caveats } = describeOffer(clocks, outage, jobs);
  const advice = [...listAdvice(finding.fields.advice), ...caveats];
  if (outage.hasEarlierDeaths && !outage.mayStartEarlier)
    advice.push({
      code: 'outage-start',
      text: `To leave out earlier outages, select those since ${filter.since}.`,
    });
  const fields = {
    ...details.fields,
    advice,
    command: `${details.fields.command} ${options}`,
    jobs: { ...offered, ...filter },
  };
  const topics = [...new Set([...details.topics, ...jobs.deaths.map(({ holder }) => holder)])];
  return { ...finding, details: { topics, fields } };
}
