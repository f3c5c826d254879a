import { costText, hasDroppedRun } from '@rrmq/contract/internal';
import { call, hasCode, ifMatch, schedulePath } from '../api.ts';
import { Dialog, type DialogProps, DialogButton, act } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Empty, ManagedNotice, Problem, Stale } from '../components/notices.tsx';
import { Pairs } from '../components/pairs.tsx';
import { Time } from '../components/time.tsx';
import { formatCount, formatExactDuration } from '../format.ts';
import { BodyView } from '../messages/body-view.tsx';
import { Moment } from '../messages/moment.tsx';
import { firstLineOf } from '../messages/reason.tsx';
import { describeOverrides } from '../messages/retry-fields.tsx';
import { usePoll } from '../polling.ts';
import { messageHref, prepareGo, schedulesHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { ScheduleDialog } from './schedule-dialog.tsx';
import {
  NextTimes,
  Outcome,
  type Schedule,
  Timing,
  fetchSchedule,
  maySchedule,
} from './schedule.tsx';

export function SchedulePage({ name }: { name: string }) {
  const { value, error } = usePoll(async (signal) => fetchSchedule(name, signal), []);
  const isGone = hasCode(error, 'unknown-schedule');
  const schedule = isGone ? undefined : value;
  return (
    <>
      <div class="heading">
        <h1>
          <a href={schedulesHref()}>Schedules</a> <span class="muted">/</span> <Name text={name} />
        </h1>
        {schedule && <Actions {...schedule} />}
      </div>
      {isGone ? <Empty title="Schedule not found." /> : <Problem error={error} />}
      {schedule?.isStale && <Stale />}
      {schedule && <PauseBanner {...schedule} />}
      {schedule?.failing && (
        <p class="banner bad">This schedule is failing. Its recent runs below show why.</p>
      )}
      {schedule && (
        <div class="columns">
          <div>
            <Fields {...schedule} />
            <Runs {...schedule} />
            <BodyView message={schedule.message} fileName="scheduled-message" />
          </div>
          <section class="card" aria-labelledby="next">
            <h2 id="next">Next runs</h2>
            {schedule.next.length === 0 ? (
              <p class="muted">
                {schedule.paused ? 'No runs while the schedule is paused.' : 'No upcoming runs.'}
              </p>
            ) : (
              <NextTimes {...schedule} />
            )}
          </section>
        </div>
      )}
    </>
  );
}

const DROPPED_RUN = 'Its only run was skipped, because its time passed while it was paused.';

function PauseBanner(schedule: Schedule) {
  const { topic, paused, pausedByRestore, catchUp } = schedule;
  if (hasDroppedRun(schedule, Date.now())) {
    return (
      <p class="banner warn">
        This schedule {paused ? 'is paused, and resuming it does not run it' : 'did not run'}.{' '}
        {DROPPED_RUN} {maySchedule(topic) && 'To publish its job, select “Run now”.'}
      </p>
    );
  }
  if (!paused) return null;
  return (
    <p class="banner warn">
      This schedule is paused{pausedByRestore && ' by a restore'}.{' '}
      {pausedByRestore && catchUp
        ? 'If runs fall due before you resume it, it runs once to catch up.'
        : 'It skips the runs that fall due before you resume it.'}
    </p>
  );
}

function Actions(schedule: Schedule) {
  const { topic } = schedule;
  return (
    <div class="actions">
      {maySchedule(topic) && (
        <>
          <DialogButton
            label="Run now"
            kind="primary"
            dialog={(onClose) => <RunDialog {...schedule} onClose={onClose} />}
          />
          <DialogButton
            label="Edit"
            dialog={(onClose) => (
              <ScheduleDialog existing={schedule} topic={topic} onClose={onClose} />
            )}
          />
        </>
      )}
      <ManageButtons {...schedule} />
    </div>
  );
}

type Managed = Pick<Schedule, 'name' | 'paused' | 'pausedByRestore' | 'managed' | 'etag'>;

/** Renders the buttons that need only the `control` scope. */
export function ManageButtons(schedule: Managed) {
  const { name, paused, pausedByRestore } = schedule;
  const setPaused = (pauses: boolean) => async () => {
    const path = `${schedulePath(name)}/${pauses ? 'pause' : 'resume'}`;
    const changed = await call<'resumeSchedule'>(path, { method: 'POST' });
    const done = pauses ? 'Schedule paused.' : 'Schedule resumed.';
    return hasDroppedRun(changed, Date.now()) ? `${done} ${DROPPED_RUN}` : done;
  };
  return (
    <>
      <button onClick={() => act(setPaused(!paused))}>{paused ? 'Resume' : 'Pause'}</button>
      {pausedByRestore && <button onClick={() => act(setPaused(true))}>Keep paused</button>}
      <DialogButton
        label="Delete"
        dialog={(onClose) => <DeleteDialog {...schedule} onClose={onClose} />}
      />
    </>
  );
}

function RunDialog({ name, topic, onClose }: DialogProps & Schedule) {
  const submit = async () => {
    const { id } = await call<'runSchedule'>(`${schedulePath(name)}/run`, { method: 'POST' });
    return `Published job ${id}.`;
  };
  return (
    <Dialog title={`Run ${name} now?`} action="Run" submit={submit} onClose={onClose}>
      <p>
        This publishes the schedule's job to <bdi>{topic}</bdi>. Upcoming runs are not affected.
      </p>
    </Dialog>
  );
}

function DeleteDialog(props: DialogProps & Managed) {
  const { name, onClose } = props;
  const submit = async () => {
    const go = prepareGo();
    await call(schedulePath(name), { method: 'DELETE', headers: ifMatch(props) });
    go(schedulesHref());
    return `Schedule “${name}” deleted.`;
  };
  return (
    <Dialog
      title={`Delete schedule ${name}?`}
      action="Delete"
      isDangerous
      submit={submit}
      onClose={onClose}
    >
      <p>This permanently deletes the schedule. Jobs that were already published are kept.</p>
      {props.managed && <ManagedNotice noun="schedule" />}
    </Dialog>
  );
}

function Fields(schedule: Schedule) {
  const { topic, catchUp, overlap, createdAt, message } = schedule;
  const { key, priority, delayMs, ttlMs, attributes } = message;
  const fields = {
    Topic: (
      <a href={topicHref(topic)}>
        <Name text={topic} />
      </a>
    ),
    Timing: <Timing {...schedule} />,
    'After an outage': catchUp ? 'run once to catch up' : 'skip missed runs',
    'Overlapping runs': overlap === 'skip' ? 'skip while the previous run is unfinished' : 'allow',
    Created: <Time at={createdAt} />,
    'Managed by': schedule.managed ? 'a configuration file' : undefined,
    Key: key && <bdi>{key}</bdi>,
    Priority: priority,
    Delay: delayMs && formatExactDuration(delayMs),
    'Time to live': ttlMs && formatExactDuration(ttlMs),
    Cost: message.cost && costText(message.cost),
    'Retry overrides': describeOverrides(message),
  };
  return (
    <section class="card" aria-labelledby="fields">
      <h2 id="fields">Details</h2>
      <dl class="pairs times">
        <Pairs fields={fields} />
        {Object.entries(attributes).map(([name, value]) => (
          <>
            <dt>
              <code>{name}</code>
            </dt>
            <dd>
              <bdi>{value}</bdi>
            </dd>
          </>
        ))}
      </dl>
    </section>
  );
}

function Runs({ topic, runs, counts }: Schedule) {
  const totals = Object.entries(counts)
    .filter(([, count]) => count > 0)
    .map(([outcome, count]) => `${formatCount(count)} ${outcome}`);
  const linkTo = (id: string) =>
    may('read', topic) ? <a href={messageHref(topic, id)}>{id}</a> : id;
  return (
    <section class="card flush" aria-labelledby="runs">
      <div class="toolbar">
        <h2 id="runs">Recent runs</h2>
        <span class="muted">
          {runs.length === 0 ? 'No runs yet.' : `Total: ${totals.join(', ')}`}
        </span>
      </div>
      {runs.length > 0 && (
        <div class="scrolls" role="region" aria-label="Run table" tabIndex={0}>
          <table class="stacks">
            <thead>
              <tr>
                {['Outcome', 'Job', 'Ran', 'Scheduled for'].map((title) => (
                  <th key={title}>{title}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {runs.map(({ scheduledAt, at, outcome, messageId, job }) => (
                <tr key={`${scheduledAt} ${at} ${messageId}`}>
                  <td>
                    <Outcome outcome={outcome} {...(job && { job })} />
                  </td>
                  <td class="fills">
                    {messageId !== null && (
                      <>
                        {linkTo(messageId)}
                        {outcome === 'skipped' && <span class="muted"> was unfinished</span>}
                        {job?.error !== undefined && <p class="reason">{firstLineOf(job.error)}</p>}
                      </>
                    )}
                  </td>
                  <td data-label="Ran">
                    <Moment at={at} />
                  </td>
                  <td data-label="Scheduled for">
                    {scheduledAt === null ? 'manual run' : <Time at={scheduledAt} />}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}
