// Renders stored messages with their results, progress and failure reasons.
import type { StateFilter, StoredMessage } from '@rrmq/client';
import { RESULT_BYTES_MAX } from '@rrmq/contract';
import { CONFLICT_STEP_PREFIX, costText } from '@rrmq/contract/internal';
import { valueCell } from '../../job-values.ts';
import { cellOf, recordOf, textOf, withExactValues } from '../../message-content.ts';
import type { Facts, Output } from '../../output.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { colorsOf, onOneLine, pad, widthOf } from '../../terminal/text.ts';
import {
  formatAge,
  formatBytes,
  formatDuration,
  formatQuantity,
  formatSince,
  formatSpan,
  formatSpanMs,
} from '../../units.ts';
import { diagnosisFacts, diagnosisText, tryDiagnosis } from '../monitor/diagnosis.ts';
import { describeChildren } from './child-counts.ts';
import { reasonLines, requestLines, valueLines } from './row-details.ts';
import { stepFacts, timelineText } from './timeline.ts';

/** Returns when a message completed or died, or else when it was published. */
export const timeOfState = (message: StoredMessage): string =>
  message.completedAt ?? message.death?.at ?? message.publishedAt;

/** Returns the state for a table, which tells a job that waits for a retry from one that was published with a delay. */
export const stateText = ({ state, retrying }: StoredMessage): string =>
  retrying ? 'retrying' : state;

/** Returns how long a leased job has run. A job that a worker has only prefetched has not started. */
const runningTimeOf = ({ state, startedAt }: StoredMessage): string | undefined =>
  state === 'leased' && startedAt !== undefined ? formatSince(startedAt) : undefined;

/** Names the open steps of a waiting job, such as `signal approved, step charge`. */
function describeWaits({ waitsFor = [], waitingFor }: StoredMessage): string | undefined {
  if (waitingFor === undefined) return undefined;
  const names = waitsFor.map(
    ({ kind, name }) => `${kind === 'signal' || kind === 'sleep' ? kind : 'step'} ${name}`,
  );
  const more = waitingFor - names.length;
  if (names.length === 0) return formatQuantity(more, 'step');
  return `${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

export const lastReasonOf = ({ history, origin }: StoredMessage): string =>
  history.findLast((failure) => failure.reason !== '')?.reason ?? origin?.reason ?? '';

/** Describes the failure that `--reason` and `--cause` select by. An earlier attempt's reason is marked as such. */
function describeLastFailure(message: StoredMessage): string {
  const stepError = message.waitsFor?.findLast(({ error }) => error !== undefined)?.error;
  if (stepError !== undefined) return stepError;
  const last = message.history.at(-1);
  if (last === undefined || (last.reason !== '' && last.kind !== 'lease-expired'))
    return lastReasonOf(message);
  const earlier = lastReasonOf({ ...message, history: message.history.slice(0, -1) });
  const text = last.reason || last.kind;
  return earlier === '' ? text : `${text}\nEarlier attempt: ${earlier}`;
}

const spanOf = (start: string | undefined, end: string | undefined): string | undefined =>
  start === undefined || end === undefined ? undefined : formatSpan(start, end);

/** Returns the time of all runs of a completed job. Its timestamps show only a single, plain run. */
function runTimeOf(message: StoredMessage): string | undefined {
  const { startedAt, completedAt, deliveries, ownFlow, runMs } = message;
  if (runMs !== undefined) return formatSpanMs(runMs);
  return deliveries > 1 || ownFlow !== undefined ? undefined : spanOf(startedAt, completedAt);
}

function columnsOf(state: StateFilter, rows: readonly StoredMessage[]): Column<StoredMessage>[] {
  /** Returns a column, unless no row has a value for it. */
  const optional = (
    title: string,
    getText: (row: StoredMessage) => string | undefined,
  ): Column<StoredMessage>[] =>
    rows.some((row) => getText(row) !== undefined)
      ? [{ title, text: (row) => getText(row) ?? '-' }]
      : [];
  const since = (title: string): Column<StoredMessage> => ({
    title,
    text: (row) => formatSince(timeOfState(row)),
    align: 'right',
  });
  const age: Column<StoredMessage> = {
    ...since('age'),
    text: (row) => formatSince(row.publishedAt),
  };
  const stateColumn: Column<StoredMessage> = { title: 'state', text: stateText, keepIntact: true };
  const due: Column<StoredMessage> = {
    title: 'due in',
    text: ({ until }) => (until === undefined ? '-' : formatAge(Date.parse(until) - Date.now())),
    align: 'right',
  };
  const waiting = [
    age,
    ...optional('waits for', describeWaits),
    ...optional('children', describeChildren),
    ...optional('due in', ({ waitsFor = [] }) => {
      const [first] = waitsFor.flatMap(({ until }) => until ?? []).toSorted();
      return first && formatAge(Date.parse(first) - Date.now());
    }),
    ...optional('flow', ({ flow }) => flow?.id),
  ];
  const byState: Partial<Record<typeof state, Column<StoredMessage>[]>> = {
    all: [stateColumn, age, ...optional('waits for', describeWaits)],
    leased: [
      age,
      ...optional('running', runningTimeOf),
      ...optional('worker', (row) => row.worker),
    ],
    delayed: [stateColumn, age, due],
    retrying: [age, due],
    scheduled: [age, due],
    dead: [since('died'), { title: 'cause', text: (row) => row.death?.reason ?? '-' }],
    completed: [
      since('completed'),
      {
        title: 'took',
        text: (row) => runTimeOf(row) ?? '-',
        align: 'right',
      },
    ],
    waiting,
    'step-retrying': waiting,
  };
  return [
    ...optional('topic', ({ topic }) => topic),
    { ...field('id'), keepIntact: true },
    ...optional('name', ({ name }) => name),
    ...(byState[state] ?? [age]),
    { ...numeric('failures'), color: ({ failures }) => failures > 0 && 'yellow' },
    ...optional('crashes', ({ crashes }) => crashes?.toString()),
    ...optional(
      'origin',
      ({ origin }) => origin && `${origin.topic}${origin.copy ? ' (copy)' : ''}`,
    ),
    field('key'),
    { title: 'body', text: ({ body }) => cellOf(body) },
  ];
}

/** Prints one row per message, each followed by the message's result, or by its progress and last failure reason. */
export function showMessageTable(
  { io, output }: Session,
  rows: readonly StoredMessage[],
  state: StateFilter,
): Promise<void> {
  const colors = colorsOf(io);
  const [heading = '', ...lines] = output.tableLines(rows, columnsOf(state, rows));
  // Many messages often fail with the same stack trace, so print each multi-line reason only once.
  const firstIds = new Map<string, string>();
  const blocks = rows.flatMap((message, index) => {
    const { id, result, progress } = message;
    const row = lines[index] ?? '';
    if (message.state === 'completed') return [row, ...valueLines(io, 'result', result)];
    const reason = describeLastFailure(message);
    const [first, ...rest] = reasonLines(reason, colors);
    const firstId = firstIds.get(reason) ?? id;
    firstIds.set(reason, firstId);
    const isRepeated = firstId !== id && rest.length > 1;
    const more = isRepeated ? [colors.dim(`  │ (continues as in ${firstId})`)] : rest;
    const failure = first === undefined ? [] : [first, ...more];
    return [row, ...requestLines(io, message), ...valueLines(io, 'progress', progress), ...failure];
  });
  return output.text(`${[heading, ...blocks].join('\n')}\n`);
}

/** Prints all details of one message. A table is followed by the failure history, the steps and the body. */
export async function showMessage(session: Session, topic: string, id: string): Promise<void> {
  const { io, client, output, call } = session;
  const handle = client.topic(topic);
  const message = await handle.message(id, call);
  const maxResultBytes = output.isJson ? undefined : RESULT_BYTES_MAX;
  const listed =
    message.ownFlow === undefined ? undefined : await handle.steps(id, { ...call, maxResultBytes });
  // The cluster keeps output in the job's own flow, which does not make the job durable.
  const hasOnlyOutput = message.output !== undefined && listed?.length === 0;
  const steps = hasOnlyOutput ? undefined : listed;
  // A job with a conflict is leased for most of its wait.
  const hasConflict = steps?.some(
    ({ name, phase }) => name.startsWith(CONFLICT_STEP_PREFIX) && phase !== 'completed',
  );
  const hasStarted = (message.state === 'leased' && !hasConflict) || message.state === 'completed';
  const diagnosis = hasStarted ? undefined : await tryDiagnosis(handle.diagnose(id, call));
  const { ownFlow: _ownFlow, ...withoutFlow } = message;
  const facts = factsOf(hasOnlyOutput ? withoutFlow : message, output);
  const holder = message.topic ?? topic;
  if (!output.isTable) {
    const failures = message.history.map(
      ({ at, kind, reason }) => [kind, reason === '' ? at : `${at} ${reason}`] as const,
    );
    const record = { ...recordOf(message), steps: steps?.map(withExactValues), diagnosis };
    const rows = [
      ...facts,
      ...failures,
      ...stepFacts(steps ?? [], holder),
      ...diagnosisFacts(diagnosis),
    ];
    return output.facts(record, ['message', message.id], rows);
  }
  const colors = colorsOf(io);
  const shown = facts.filter(([, text]) => text !== undefined);
  const names = [...shown.map(([name]) => name), ...message.history.map(({ kind }) => kind)];
  const width = Math.max(...names.map((name) => widthOf(onOneLine(name))));
  const row = (name: string, text = ''): string =>
    `${pad(onOneLine(name), width)}  ${onOneLine(text)}`;
  const lines = [
    colors.bold(row('job', message.id)),
    ...shown.map(([name, text]) => row(name, text)),
    ...message.history.flatMap(({ at, kind, reason }) => [
      row(kind, at),
      ...reasonLines(reason, colors),
    ]),
  ];
  const timeline = timelineText(
    session,
    steps ?? [],
    holder,
    message.completedAt ?? new Date().toISOString(),
  );
  await output.text(`${lines.join('\n')}\n${timeline}${diagnosisText(io, diagnosis)}\n`);
  return output.messages<unknown>(textOf).add(message.body);
}

function factsOf(message: StoredMessage, output: Output): Facts {
  const { until, death, attributes } = message;
  const state = output.wording({ table: stateText(message), plain: message.state });
  return [
    ['name', output.isTable ? message.name : undefined],
    ['state', until === undefined ? state : `${state} until ${until}`],
    ['running for', output.isTable ? runningTimeOf(message) : undefined],
    ['redrives', message.redrives?.toString()],
    ['current topic', message.topic],
    ['published', message.publishedAt],
    ['first delivered', message.firstDeliveredAt],
    ...originFacts(message),
    ...jobFacts(message),
    ...outputFacts(message, output),
    ['expires', message.expiresAt],
    ['deliveries', String(message.deliveries)],
    ['failures', String(message.failures)],
    ['crashes', message.crashes?.toString()],
    [
      'died',
      death &&
        output.wording({
          table: `${death.at} (cause: ${death.reason})`,
          plain: `${death.at} of ${death.reason}`,
        }),
    ],
    ['key', message.key],
    ['priority', String(message.priority)],
    ['dedup id', message.dedupId],
    ['dedup until', message.dedupUntil],
    ['content type', message.contentType],
    ...overrideFacts(message),
    ...Object.entries(attributes)
      .filter(([name]) => name !== 'name' || !output.isTable)
      .map(([name, value]) => [`attribute ${name}`, value] as const),
    ...typedAttributeFacts(message),
  ];
}

function outputFacts({ output: stored }: StoredMessage, output: Output): Facts {
  if (stored === undefined) return [];
  const plain = `${formatBytes(stored.bytes)}${stored.truncated ? ', truncated' : ''}`;
  return [['output', output.wording({ table: `${plain} (print it with --follow)`, plain })]];
}

function originFacts({ origin }: StoredMessage): Facts {
  if (origin === undefined) return [];
  return [
    ['origin', `${origin.topic} (message ${origin.id}, published ${origin.publishedAt})`],
    ['copy of', origin.copy && `a dead letter (cause: ${origin.death})`],
    ['origin dedup id', origin.dedupId],
    ['origin deliveries', String(origin.deliveries)],
    ['origin failure', origin.reason || undefined],
  ];
}

export function typedAttributeFacts({
  typedAttributes = {},
}: Pick<StoredMessage, 'typedAttributes'>): Facts {
  return Object.entries(typedAttributes).map(([name, { type, value, valueBase64 }]) => [
    `attribute ${name} (${type})`,
    value ?? `base64:${valueBase64}`,
  ]);
}

function jobFacts(message: StoredMessage): Facts {
  const { publishedAt, startedAt, completedAt, flow } = message;
  return [
    ['started', startedAt],
    ['completed', completedAt],
    ['wait time', spanOf(publishedAt, startedAt)],
    ['run time', runTimeOf(message)],
    ['worker', message.worker],
    ['flow', flow?.id],
    ['step', flow?.step],
    ['own flow', message.ownFlow],
    ['waiting for', describeWaits(message)],
    ['children', describeChildren(message)],
    ['progress', valueCell(message.progress)],
    ['result', valueCell(message.result)],
    ['dropped result', message.droppedResult?.reason],
  ];
}

/** Returns display rows for the retry settings and the cost that a message overrides. */
export function overrideFacts(
  message: Pick<StoredMessage, 'maxFailures' | 'maxCrashes' | 'backoff' | 'cost'>,
): Facts {
  const { maxFailures, backoff: { initialMs, maxMs, jitter } = {} } = message;
  return [
    ['max failures', maxFailures === null ? 'unlimited' : maxFailures?.toString()],
    ['max crashes', message.maxCrashes?.toString()],
    ['backoff', initialMs === undefined ? undefined : formatDuration(initialMs)],
    ['backoff max', maxMs === undefined ? undefined : formatDuration(maxMs)],
    ['jitter', jitter?.toString()],
    ['cost', message.cost && costText(message.cost)],
  ];
}
