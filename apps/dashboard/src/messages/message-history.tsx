import { Time } from '../components/time.tsx';
import { formatDuration, plural } from '../format.ts';
import type { Message } from './content.ts';
import { Reason } from './reason.tsx';

const FAILURES = {
  nack: 'Failed',
  'lease-expired': 'Lease expired',
  rejected: 'Rejected',
};

function eventsOf({
  publishedAt,
  history,
  death,
  until,
  state,
  expiresAt,
  startedAt,
  completedAt,
}: Message) {
  const event = (at: string | undefined, title: string, tone: string, reason = '') =>
    at === undefined ? [] : [{ at, title, tone, reason }];
  return [
    ...event(publishedAt, 'Published', 'good'),
    ...history.flatMap(({ at, kind, reason }) => event(at, FAILURES[kind], 'warn', reason)),
    ...event(startedAt, 'Started', 'good'),
    ...event(completedAt, 'Completed', 'good'),
    ...event(death?.at, 'Moved to the dead-letter queue', 'bad'),
    ...event(until, state === 'leased' ? 'Lease expires' : 'Becomes ready', 'coming'),
    ...event((death ?? completedAt) ? undefined : expiresAt, 'Will expire', 'coming'),
  ].toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

export function History(message: Message) {
  const { publishedAt, history, failures, crashes = 0 } = message;
  const earlier = failures + crashes - history.filter(({ kind }) => kind !== 'rejected').length;
  const steps = eventsOf(message);
  const latest = steps.findLastIndex(({ reason }) => reason !== '');
  return (
    <section class="card" aria-labelledby="history">
      <h2 id="history">History</h2>
      <ol class="history">
        {steps.map(({ at, title, tone, reason }, index) => (
          <li class={tone}>
            <b>{title}</b>{' '}
            {index > 0 && (
              <span class="muted">
                after {formatDuration(Date.parse(at) - Date.parse(publishedAt))}
              </span>
            )}
            <br />
            <Time at={at} />
            {index === 0 && earlier > 0 && (
              <p>The history omits {plural(earlier, 'earlier failure')}.</p>
            )}
            {reason !== '' && <Reason text={reason} isOpen={index === latest} />}
          </li>
        ))}
      </ol>
    </section>
  );
}
