// The commands that count or change all jobs that match a filter.
import type {
  AcceptJobsOptions,
  BulkResult,
  RejectJobsOptions,
  RunNowOptions,
  StateFilter,
} from '@rrmq/client';
import { describeRejectionLoss, listPreviewed } from '@rrmq/contract/internal';
import { type RrmqCommand, defined } from '../../command.ts';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import { ID_HELP, topicArgument } from '../../hints.ts';
import { formatMessages } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { field } from '../../terminal/drawing.ts';
import { warn } from '../../terminal/text.ts';
import { formatQuantity, parseInteger } from '../../units.ts';
import { checkAccepted, showConflicts } from '../bulk/accept.ts';
import { INCLUDE_ANSWERED_OPTION } from '../bulk/answered-jobs.ts';
import { runBulkCommand } from '../bulk/bulk.ts';
import { type DestroyOptions, confirm } from '../bulk/purge.ts';
import { RATE_OPTION, confirmOnTerminal } from '../bulk/redrive.ts';
import {
  type FilterOptions,
  STATE_FILTERS,
  addAllTopics,
  addFilters,
  checkScope,
  parseText,
  resolveFilter,
} from './filters.ts';

export function addJobsCommands(program: RrmqCommand): void {
  const jobs = program
    .command('jobs')
    .description('Count matching jobs, run them now, reject them or accept their changed steps');
  addCount(jobs);
  addRunNow(jobs);
  addReject(jobs);
  addAccept(jobs);
}

function addCount(jobs: RrmqCommand): void {
  const command = jobs
    .command('count [topic]')
    .description('Count the matching jobs')
    .choice(
      '--state <state>',
      'Only include this state; "all" omits completed jobs (default: every state)',
      STATE_FILTERS,
    );
  addFilters(addAllTopics(command))
    .details(`
Filters other than --state need a scan. If the scan stops early, the command
warns that the count is a lower bound, and JSON output has "complete": false.

Examples:
  $ rrmq jobs count emails --state retrying
  $ rrmq jobs count orders --waits-for approved
  $ rrmq jobs count --all-topics --state dead --attribute name=welcome`)
    .runConnected(count);
}

async function count(
  { io, client, output, call }: Session,
  topic: string | undefined,
  options: FilterOptions & { readonly state?: StateFilter },
): Promise<void> {
  checkScope(topic, options);
  const filter = resolveFilter(io, options);
  const result = await client.jobs.count({ ...call, ...filter, topic, state: options.state });
  if (!result.complete) warn(io, 'The scan stopped early, so this count is a lower bound.');
  if (output.isInteractive) return output.note(String(result.count));
  return output.record(result, [field('count')]);
}

interface ChangeOptions extends FilterOptions, DestroyOptions {}

interface RunOptions extends ChangeOptions {
  readonly state?: RunNowOptions['state'];
  readonly max?: number;
  readonly rate?: number;
}

function addRunNow(jobs: RrmqCommand): void {
  const command = jobs
    .command('run-now [topic] [id...]')
    .description('End the delay of retrying or scheduled jobs')
    .choice(
      '--state <state>',
      'Jobs to run; "delayed" includes both retrying and scheduled jobs, and "step-retrying" jobs wait for the retry of a step (default: retrying, delayed with IDs, or step-retrying with --waits-for)',
      ['retrying', 'scheduled', 'delayed', 'step-retrying'],
    );
  addFilters(addAllTopics(command))
    .option('--max <n>', 'Maximum number of jobs (default: all)', parseInteger(1, 1e12))
    .option(...RATE_OPTION)
    .option('--yes', 'Skip the confirmation prompt')
    .option('--dry-run', 'Count the jobs without changing them')
    .details(`
Run this after you have fixed the cause of the failures. Each job keeps its
failure count, so another failure uses up an attempt. Pauses, limits and key
order still apply. To retry dead letters, use \`rrmq dead redrive\` instead.

The command asks for confirmation before it runs scheduled jobs early, unless
you pass their IDs. On a terminal, it also asks with --all-topics. If an ID
matches no job in the selected state, the other jobs still run, and the command
exits with code 3.

${ID_HELP}

Examples:
  $ rrmq jobs run-now emails
  $ rrmq jobs run-now orders --state step-retrying
  $ rrmq jobs run-now emails --attribute name=welcome --max 1
  $ rrmq jobs run-now --all-topics --reason ECONNREFUSED --rate 100
  $ rrmq jobs run-now reminders --state scheduled --key customer-7 --dry-run`)
    .runConnected(runNow);
}

async function runNow(
  session: Session,
  topic: string | undefined,
  ids: string[],
  options: RunOptions,
): Promise<void> {
  const { io, client } = session;
  const usual = ids.length > 0 ? 'delayed' : 'retrying';
  const { waitsFor, state = waitsFor ? 'step-retrying' : usual, max, rate, yes } = options;
  const selection = select(session, topic, ids, options);
  const pace = defined({ max, ratePerSecond: rate && Math.floor(rate) });
  const runsEarly = !state.endsWith('retrying') && ids.length === 0 && !yes;
  const askForAll = topic === undefined ? confirmOnTerminal(session, options) : undefined;
  const result = await runBulkCommand(session, {
    verb: 'queue',
    max,
    isDryRun: options.dryRun === true,
    fields: { topic },
    run: (step) => client.jobs.runNow({ ...step, ...defined({ ...selection, ...pace }), state }),
    describe: (found) => `${formatMessages(found, state)} in ${describeScope(topic)} to run now`,
    confirm: runsEarly ? (question) => confirm(io, question) : askForAll,
  });
  if (max === undefined) checkIds(topic, ids, result, state);
}

interface RejectOptions extends ChangeOptions {
  readonly state?: RejectJobsOptions['state'];
  readonly recordedReason?: string;
}

function addReject(jobs: RrmqCommand): void {
  const command = jobs
    .command('reject [topic] [id...]')
    .description('Cancel unfinished jobs, and keep them as dead letters')
    .choice(
      '--state <state>',
      'Jobs to reject, which is required without IDs; "all" means every unfinished job (default: all with IDs)',
      STATE_FILTERS.filter((state) => state !== 'dead' && state !== 'completed'),
    )
    .option(
      '--recorded-reason <text>',
      'Reason to record in the failure history (default: none)',
      parseText,
    );
  addFilters(addAllTopics(command))
    .option('--yes', 'Skip the confirmation prompt, which is shown unless you pass IDs')
    .option('--dry-run', 'Count the jobs without rejecting them')
    .details(`
A rejected job keeps its record, and \`rrmq dead redrive\` can run it again. If
the job is running, its worker is notified on its next attempt to extend the
lease or settle the job. To delete jobs instead, use \`rrmq cancel\`. If an ID
matches no job in the selected state, the other jobs are still rejected, and the
command exits with code 3.

${ID_HELP}

Examples:
  $ rrmq jobs reject emails 7-1041 --recorded-reason 'Canceled by the customer'
  $ rrmq jobs reject emails --state retrying --reason 'no such user' --dry-run`)
    .runConnected(reject);
}

async function reject(
  session: Session,
  topic: string | undefined,
  ids: string[],
  options: RejectOptions,
): Promise<void> {
  const { io, client } = session;
  const { state = ids.length > 0 ? 'all' : undefined, recordedReason, yes } = options;
  if (state === undefined)
    throw usageFailure(
      'Pass either job IDs or --state.',
      'To reject every unfinished job that matches, pass --state all.',
    );
  // `rrmq reject` records the text of its --reason.
  if (ids.length > 0 && options.reason !== undefined && recordedReason === undefined)
    throw usageFailure(
      '--reason selects jobs by their last failure.',
      'Pass the reason for the rejection as --recorded-reason.',
    );
  const selection = select(session, topic, ids, options);
  const result = await runBulkCommand(session, {
    verb: 'reject',
    isDryRun: options.dryRun === true,
    fields: { topic },
    run: (step) => client.jobs.reject({ ...step, ...defined(selection), state, recordedReason }),
    describe: (found) => `${formatMessages(found, state)} in ${describeScope(topic)}`,
    onPreview: (preview) => warnOfLosses(session, preview),
    confirm: yes || ids.length > 0 ? undefined : (question) => confirm(io, question),
  });
  checkIds(topic, ids, result, state === 'all' ? 'unfinished' : state);
}

async function warnOfLosses({ io, client, call }: Session, preview: BulkResult): Promise<void> {
  for (const { topic, changed } of preview.topics.filter((row) => row.changed > 0)) {
    const loss = describeRejectionLoss(await client.topics.get(topic, call), changed);
    if (loss !== undefined) warn(io, loss);
  }
}

interface AcceptOptions extends ChangeOptions {
  readonly state?: AcceptJobsOptions['state'];
  readonly difference?: string;
  readonly matchByPosition?: boolean;
  readonly includeAnswered?: true;
  readonly max?: number;
  readonly rate?: number;
}

function addAccept(jobs: RrmqCommand): void {
  const command = jobs
    .command('accept [topic] [id...]')
    .description('Let jobs with a step conflict continue with the deployed code')
    .choice(
      '--state <state>',
      'Jobs to accept; "dead" selects only those that have died of their conflict (default: all)',
      ['all', 'dead'],
    )
    .option(
      '--difference <id>',
      'Only accept this difference, whose ID the preview shows (default: all)',
      parseText,
    )
    .option(
      '--match-by-position',
      'Also accept other bodies in a callMany, and give each the result of the child at its position',
    )
    .option(...INCLUDE_ANSWERED_OPTION);
  addFilters(addAllTopics(command))
    .option('--max <n>', 'Maximum number of jobs (default: all)', parseInteger(1, 1e12))
    .option(...RATE_OPTION)
    .option('--yes', 'Skip the confirmation prompt')
    .option('--dry-run', 'Show the calls that would be skipped, without changing any job')
    .details(`
Run this after a deploy that has deliberately removed, renamed or reordered the
steps of a durable handler. The command lists the recorded calls that the
handler has not repeated, and asks for confirmation. Each job then skips those
calls unless the handler still makes them. A finished step never runs again
under its own name, but a renamed step does, and the winner of a native race can
change. Jobs that have died of their conflict are also redriven.

If a deploy has changed the form of the bodies of a callMany, but not their
number or order, add --match-by-position.

Other conflicts, such as another kind of step under a recorded name, cannot be
accepted. The command explains them, accepts the other jobs, and exits with code
1. If an ID matches no job with a conflict, it exits with code 3.

${ID_HELP}

Examples:
  $ rrmq jobs accept orders --dry-run
  $ rrmq jobs accept orders 7-1041
  $ rrmq jobs accept --all-topics --rate 100 --yes`)
    .runConnected(accept);
}

async function accept(
  session: Session,
  topic: string | undefined,
  ids: string[],
  options: AcceptOptions,
): Promise<void> {
  const { io, client } = session;
  const { state, difference, matchByPosition, includeAnswered, max, rate, yes } = options;
  const isDryRun = options.dryRun === true;
  const pace = { max, ratePerSecond: rate && Math.floor(rate) };
  const selection = defined({
    ...select(session, topic, ids, options),
    ...pace,
    state,
    includeAnswered,
  });
  const chosen = difference === undefined ? undefined : [difference];
  let shown: BulkResult | undefined;
  const result = await runBulkCommand(session, {
    verb: 'accept',
    max,
    isDryRun,
    fields: { topic },
    run(step, preview) {
      // Another deploy can change the difference of a job while the command waits for an answer.
      const differences = chosen ?? (preview && listPreviewed(preview));
      return client.jobs.accept({
        ...step,
        ...selection,
        ...defined({ differences, matchByPosition }),
      });
    },
    describe: (found) =>
      `the changed steps of ${formatQuantity(found, 'job')} in ${describeScope(topic)}`,
    onPreview(preview) {
      shown = preview;
      showConflicts(session, preview);
    },
    confirm: yes ? undefined : (question) => confirm(io, question),
  });
  if (difference !== undefined && (shown ?? result).matched === 0)
    throw new Failure(
      `No selected job has the difference "${difference}".`,
      'Pass --dry-run without --difference to list the current differences.',
      exitCodes.notFound,
    );
  if (!isDryRun) checkAccepted(shown ?? result, result);
  if (max === undefined) checkIds(topic, ids, shown ?? result, 'conflicting');
}

function select({ io }: Session, topic: string | undefined, ids: string[], options: FilterOptions) {
  checkScope(topic, options);
  const unique = ids.length === 0 ? undefined : [...new Set(ids)];
  return { ...resolveFilter(io, options), ...defined({ topic, ids: unique }) };
}

const describeScope = (topic: string | undefined): string =>
  topic === undefined ? 'all topics' : `"${topic}"`;

/** Fails if some of the IDs selected no job. The other jobs have been changed by then. */
function checkIds(
  topic: string | undefined,
  ids: readonly string[],
  { matched }: BulkResult,
  state: string,
): void {
  const missing = new Set(ids).size - matched;
  if (missing <= 0) return;
  throw new Failure(
    `${formatQuantity(missing, 'ID')} matched no ${state} job in topic "${topic}".`,
    `Run \`rrmq show ${topicArgument(topic)} ID\` to see the state of a job.`,
    exitCodes.notFound,
  );
}
