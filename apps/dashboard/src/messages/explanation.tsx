import type { TopicBody } from '@rrmq/contract/internal';
import { DiagnosisBanner } from '../components/diagnosis.tsx';
import { Name } from '../components/name.tsx';
import { formatAge, formatCount, formatDuration, plural } from '../format.ts';
import { flowHref, topicHref } from '../route.ts';
import { runMsOf } from './content.ts';
import { firstLineOf } from './reason.tsx';
import type { Loaded } from './use-message.ts';

const DEAD_LETTER_REASONS = {
  failures: "it reached the topic's failure limit",
  rejected: 'it was rejected',
  expired: 'it expired before it was processed',
  overflow: 'the topic was full and needed space for newer jobs',
};

function deathText(
  reason: keyof typeof DEAD_LETTER_REASONS,
  { maxFailures, crashes, history }: Loaded['message'],
): string {
  if (reason === 'failures' && crashes !== undefined && history.at(-1)?.kind === 'lease-expired')
    return 'it reached the crash limit';
  if (reason === 'overflow' && history.at(-1)?.kind === 'rejected')
    return 'it is a copy that the topic could not accept';
  const hasOwnLimit = reason === 'failures' && maxFailures !== undefined;
  return hasOwnLimit ? 'it reached its own failure limit' : DEAD_LETTER_REASONS[reason];
}

const TONES: Readonly<Record<string, string>> = { dead: 'bad', completed: 'good' };

/** Explains the state of a message. */
export function Explanation(loaded: Loaded) {
  const {
    message: { state, ownFlow },
    topic,
    diagnosis,
    steps,
  } = loaded;
  if (state === 'waiting' && ownFlow !== undefined && steps?.value?.steps.length !== 0)
    return <p class="banner">{diagnosis?.summary ?? 'The job is waiting for its steps.'}</p>;
  const addsCause =
    (state === 'ready' && diagnosis?.cause !== 'none') ||
    diagnosis?.cause === 'blocked-by-failure' ||
    (state !== 'leased' && diagnosis?.key !== undefined);
  return (
    <>
      <StateBanner {...loaded} />
      {diagnosis && addsCause && <DiagnosisBanner topic={topic.name} diagnosis={diagnosis} />}
    </>
  );
}

function StateBanner({ message, topic, diagnosis }: Loaded) {
  const { state, death, until = '', history, failures, key } = message;
  const reason =
    state === 'completed' ? undefined : history.findLast((event) => event.reason !== '')?.reason;
  const runMs = runMsOf(message);
  const explanations = {
    dead:
      diagnosis?.cause === 'blocked-by-failure'
        ? 'This job is in the dead-letter queue.'
        : `This job is in the dead-letter queue because ${death && deathText(death.reason, message)}.`,
    leased: `${runningText(message)} The lease expires in ${state === 'leased' && formatAge(until)} unless the consumer settles the job or extends the lease.`,
    delayed: `This job is delayed for another ${state === 'delayed' && formatAge(until)}${failures > 0 ? ` after ${plural(failures, 'failure')}` : ''}.`,
    waiting: `This job is waiting for ${plural(message.waitingFor ?? 0, 'step')} of its flow`,
    completed: `This job was completed${runMs === undefined ? '' : ` in ${formatDuration(runMs)}`}${failures > 0 ? ` after ${plural(failures, 'failure')}` : ''}.`,
    ready: 'This job is ready to be delivered.',
  };
  return (
    <p class={`banner ${TONES[state] ?? ''}`}>
      {explanations[state]}
      {state === 'delayed' && diagnosis?.advice && ` ${diagnosis.advice}`}
      {state === 'waiting' && <Blockers message={message} />}
      {reason !== undefined && (
        <>
          {' '}
          Last failure reason: <bdi class="quoted">{firstLineOf(reason)}</bdi>
        </>
      )}
      {state === 'ready' && key !== undefined && (
        <>
          {' '}
          <a href={topicHref(topic.name, { search: key, in: 'key' })}>
            Earlier jobs with the same key
          </a>{' '}
          are delivered first{keyConcurrencyText(topic.settings, key)}.
        </>
      )}
    </p>
  );
}

function runningText(message: Loaded['message']): string {
  const ms = runMsOf(message);
  const on = message.worker === undefined ? '' : ` on worker “${firstLineOf(message.worker)}”`;
  return ms === undefined
    ? `This job is leased to a consumer${on}.`
    : `This job is leased, and has been running for ${formatDuration(ms)}${on}.`;
}

function keyConcurrencyText({ keys }: TopicBody['settings'], key: string): string {
  const { concurrency } = { ...keys, ...keys.exceptions[key] };
  if (concurrency === null) return '';
  return `, ${concurrency === 1 ? 'one' : concurrency} at a time`;
}

const NAMED_BLOCKERS_MAX = 10;

/** Links to the steps that a waiting message waits for. */
function Blockers({ message }: Pick<Loaded, 'message'>) {
  const { waitsFor: steps = [], waitingFor = 0, ownFlow, flow } = message;
  const more = steps.length === 0 ? 0 : waitingFor - Math.min(steps.length, NAMED_BLOCKERS_MAX);
  return (
    <>
      {steps.slice(0, NAMED_BLOCKERS_MAX).map(({ name, kind }, index) => (
        <>
          {index === 0 ? ': ' : ', '}
          <a href={flowHref((kind === 'dependency' ? flow?.id : ownFlow) ?? '', name)}>
            <Name text={name} />
          </a>
        </>
      ))}
      {more > 0 && ` and ${formatCount(more)} more`}.
    </>
  );
}
