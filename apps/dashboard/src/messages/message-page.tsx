import { costText } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { hasCode } from '../api.ts';
import { saveFile } from '../components/download.tsx';
import { DialogButton } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Problem, Stale } from '../components/notices.tsx';
import { PageActions } from '../components/page-actions.tsx';
import { Pairs } from '../components/pairs.tsx';
import { formatBytes, formatCount, formatDuration } from '../format.ts';
import { OutputView } from '../output/output-view.tsx';
import { noteChange } from '../polling.ts';
import { flowHref, messageHref, prepareGo, searchHref, topicHref, topicsHref } from '../route.ts';
import { may } from '../session.ts';
import type { Rerun } from '../steps/rerun-dialog.tsx';
import { SignalDialog } from '../steps/signal-dialog.tsx';
import { StepTimeline } from '../steps/step-timeline.tsx';
import { findOrigin } from '../topics/dead-letter-topics.ts';
import { BodyView, JsonTree } from './body-view.tsx';
import { BulkActions } from './bulk-actions.tsx';
import { type Action, BulkDialog } from './bulk-dialog.tsx';
import { CancelJobDialog } from './cancel-job-dialog.tsx';
import { ChangeActions } from './change-dialog.tsx';
import { ChildCounts } from './child-counts.tsx';
import { type Message, runMsOf, stateOf } from './content.ts';
import { EndedJob } from './ending.tsx';
import { Explanation } from './explanation.tsx';
import { History } from './message-history.tsx';
import { Origin } from './origin.tsx';
import { ProgressView } from './progress.tsx';
import { PublishDialog } from './publish-dialog.tsx';
import { describeOverrides } from './retry-fields.tsx';
import { type Loaded, useMessage } from './use-message.ts';

/** Shows one message. If the message is removed, its last known state stays visible. */
export function MessagePage({ topic: name, id }: { topic: string; id: string }) {
  const { value: seen, error } = useMessage(name, id);
  // A redriven job can complete before the page has seen it in another state.
  const [wasRedriven, setRedriven] = useState(false);
  return (
    <>
      <div class="heading">
        <h1>
          <a href={topicsHref()}>Topics</a> <span class="muted">/</span>{' '}
          <a href={topicHref(name)}>
            <Name text={name} />
          </a>{' '}
          <span class="muted">/</span>{' '}
          <span class={id.startsWith('dedup:') ? undefined : 'unbroken'}>{id}</span>
        </h1>
        {seen && <MessageActions {...seen} onRedriven={() => setRedriven(true)} />}
      </div>
      {hasCode(error, 'unknown-message') ? (
        <EndedJob topic={name} id={id} title="Job not found.">
          <p>
            The job may have been cancelled or discarded. An acked job is kept only within its
            topic's <a href={topicHref(name, { state: 'completed' })}>retention</a>. If the job was
            moved to another topic, <a href={searchHref({ search: id })}>search all topics</a>.
          </p>
        </EndedJob>
      ) : (
        <Problem error={error} />
      )}
      {seen && (
        <>
          {seen.topic.isStale && <Stale />}
          <Whereabouts {...seen} name={name} />
          {seen.isGone ? (
            <Departure {...seen} wasRedriven={wasRedriven} />
          ) : (
            <Explanation {...seen} />
          )}
          <Children message={seen.message} />
          <OutputView {...seen} />
          <Steps {...seen} />
          <div class="columns">
            <div>
              <Result
                {...seen.message}
                resultText={seen.message.resultText ?? seen.ending?.resultText}
              />
              {seen.message.state !== 'completed' && <Progress {...seen.message} />}
              <BodyView message={seen.message} fileName={`message-${id}`} />
              <History {...seen.message} />
            </div>
            <div>
              <Fields {...seen} />
              <Origin {...seen.message} />
              {seen.message.state === 'completed' && <Progress {...seen.message} />}
            </div>
          </div>
        </>
      )}
    </>
  );
}

/** Says where a job is, if it is in a dead-letter topic or has left the topic `name` of the page's address. */
function Whereabouts({ name, ...loaded }: Loaded & { readonly name: string }) {
  const { message, topic, isGone, parkedFrom } = loaded;
  const link = (
    <a href={topicHref(topic.name)}>
      <Name text={topic.name} />
    </a>
  );
  const origin = isGone ? undefined : findOrigin(message, topic.name);
  if (origin !== undefined)
    return (
      <p class="muted">
        This job failed in <Name text={origin} />, and waits in the dead-letter topic {link}.
        {parkedFrom !== undefined && ' To correct it, select Edit and then Redrive.'}
      </p>
    );
  if (topic.name === name) return null;
  return <p class="muted">This job was redriven or moved, and continues in {link}.</p>;
}

/** Explains why a job has left its topic. */
function Departure({ message, ending, wasRedriven }: Loaded & { readonly wasRedriven: boolean }) {
  const isCompleted = ending?.state === 'completed';
  const isDead = message.state === 'dead';
  const isRedriven = wasRedriven || (isDead ? isCompleted : message.redrives !== undefined);
  const outcome = isCompleted ? 'has completed' : 'has completed or been deleted';
  const explanation = ending?.reason ?? `It ${isRedriven ? 'was redriven and ' : ''}${outcome}.`;
  return (
    <p class={isCompleted ? 'banner good' : 'banner warn'}>
      This job is no longer in its topic. {explanation} The other details below are from before it
      left.
    </p>
  );
}

function Steps({ message, topic: { name }, steps, isGone }: Loaded) {
  const { id, originalId = id, state, origin, completedAt, death } = message;
  if (steps?.value === undefined) return <Problem error={steps?.error} />;
  const job = {
    topic: name,
    id,
    originalId,
    state: isGone ? 'removed' : state,
    failedIn: origin?.topic,
  };
  const go = prepareGo();
  // A dead-letter topic no longer finds a job that has left it.
  const follow = ({ to }: Rerun) => to !== name && go(messageHref(to, originalId));
  return (
    <StepTimeline job={job} {...steps.value} endedAt={completedAt ?? death?.at} onRerun={follow} />
  );
}

function MessageActions(props: Loaded & { readonly onRedriven: () => void }) {
  const { message, isGone, parkedFrom } = props;
  const { name } = props.topic;
  const { id, state } = message;
  const go = prepareGo();
  const onDone = (action: Action): void => {
    if (action === 'delete') go(topicHref(name));
    if (action === 'redrive') props.onRedriven();
  };
  const isDurable = findOwnFlow(props) !== undefined;
  // A copy would stay in the dead-letter topic, and would lack the steps that the job has completed.
  const isParked = findOrigin(message, name) !== undefined;
  const isLive = !isGone && state !== 'completed' && state !== 'dead';
  return (
    <PageActions>
      {may('control', name) && !isGone && <ChangeActions topic={name} message={message} />}
      {parkedFrom !== undefined && !isGone && <RedriveParked {...props} source={parkedFrom} />}
      {may('publish', name) && !isGone && !isParked && (
        <DialogButton
          label="Republish"
          dialog={(onClose) => <PublishDialog topic={name} original={message} onClose={onClose} />}
        />
      )}
      {may('publish', name) && !isGone && state !== 'completed' && (
        <DialogButton
          label="Send signal"
          dialog={(onClose) => <SignalDialog job={{ topic: name, id, state }} onClose={onClose} />}
        />
      )}
      {!isGone && (
        <BulkActions
          topic={name}
          chosen={{ ids: [id], state }}
          states={[stateOf(message)]}
          onDone={onDone}
        />
      )}
      {isDurable && isLive && may('control', name) && (
        <DialogButton
          label="Cancel job"
          dialog={(onClose) => <CancelJobDialog topic={name} id={id} onClose={onClose} />}
        />
      )}
      <button onClick={noteChange}>Refresh</button>
    </PageActions>
  );
}

/** Returns the flow that holds the steps of a durable job. The flow of a job with only output has no page. */
const findOwnFlow = ({ message, steps }: Loaded): string | undefined =>
  steps?.value?.steps.length ? message.ownFlow : undefined;

function RedriveParked(
  props: Loaded & { readonly source: string; readonly onRedriven: () => void },
) {
  const { message, source, onRedriven } = props;
  const { originalId: id = message.id } = message;
  const go = prepareGo();
  const onDone = (): void => {
    onRedriven();
    // A dead-letter topic no longer finds a job that has left it.
    go(messageHref(source, id));
  };
  return (
    <DialogButton
      label="Redrive"
      dialog={(onClose) => (
        <BulkDialog
          topic={source}
          action="redrive"
          chosen={{ ids: [id], state: 'dead' }}
          onDone={onDone}
          onClose={onClose}
        />
      )}
    />
  );
}

function Result({ id, resultText, droppedResult }: Message) {
  if (droppedResult !== undefined && resultText === undefined)
    return (
      <section class="card" aria-labelledby="result">
        <h2 id="result">Result</h2>
        <p>The job completed, but its result was not stored. {droppedResult.reason}</p>
      </section>
    );
  if (resultText === undefined) return null;
  const bytes = new TextEncoder().encode(resultText);
  return (
    <section class="card" aria-labelledby="result">
      <div class="heading">
        <h2 id="result">Result</h2>
        <span class="muted">{formatBytes(bytes.length)}</span>
        <div class="actions">
          <button onClick={() => saveFile(`result-${id}.json`, [bytes])}>Save result</button>
        </div>
      </div>
      <JsonTree source={resultText} />
    </section>
  );
}

function Children({ message: { children } }: Pick<Loaded, 'message'>) {
  if (children === undefined) return null;
  return (
    <section class="card" aria-labelledby="children">
      <h2 id="children">Children</h2>
      <ChildCounts counts={children} />
    </section>
  );
}

function Progress({ state, progressText }: Message) {
  if (progressText === undefined) return null;
  return (
    <section class="card" aria-labelledby="progress">
      <h2 id="progress">{state === 'leased' ? 'Progress' : 'Last progress'}</h2>
      <ProgressView source={progressText} />
    </section>
  );
}

function Fields(loaded: Loaded) {
  const { message, topic, isGone, ending } = loaded;
  const ownFlow = isGone ? undefined : findOwnFlow(loaded);
  const goneState = ending?.state === 'completed' ? 'completed' : 'gone';
  const shownState = isGone ? goneState : stateOf(message);
  const { state, key, worker, failures, flow, startedAt, publishedAt, attributes } = message;
  const { name: jobName, ...otherAttributes } = attributes;
  const { maxFailures = topic.settings.maxFailures } = message;
  const { maxCrashes = topic.settings.maxCrashes, crashes } = message;
  const runMs = runMsOf(message);
  const linkTo = (where: string, search: string, text: string) => (
    <a
      href={topicHref(topic.name, {
        search,
        in: where,
        state: state === 'completed' ? state : undefined,
      })}
    >
      <bdi>{text || '(empty)'}</bdi>
    </a>
  );
  const fields = {
    Name: jobName === undefined ? undefined : linkTo('attribute', `name=${jobName}`, jobName),
    State: <span class={`pill ${shownState}`}>{shownState}</span>,
    Redrives: message.redrives,
    Flow: flow && (
      <a href={flowHref(flow.id, flow.step)}>
        {flow.id} / <Name text={flow.step} />
      </a>
    ),
    'Own flow': ownFlow && <a href={flowHref(ownFlow)}>{ownFlow}</a>,
    Worker: worker && <Name text={worker} />,
    'Wait time': startedAt && formatDuration(Date.parse(startedAt) - Date.parse(publishedAt)),
    [state === 'leased' ? 'Running for' : 'Run time']:
      runMs === undefined ? undefined : formatDuration(runMs),
    Deliveries: message.deliveries,
    Failures: `${formatCount(failures)} ${maxFailures === null ? '(no limit)' : `of ${formatCount(maxFailures)}`}`,
    Crashes: maxCrashes ? `${formatCount(crashes ?? 0)} of ${formatCount(maxCrashes)}` : crashes,
    'Retry overrides': describeOverrides(message),
    Priority: message.priority,
    Cost: message.cost && costText(message.cost),
    Key: key === undefined ? undefined : linkTo('key', key, key),
    'Deduplication ID': message.dedupId,
    'Unique until': message.dedupUntil,
  };
  return (
    <section class="card" aria-labelledby="fields">
      <h2 id="fields">Details</h2>
      <dl class="pairs">
        <Pairs fields={fields} />
        {Object.entries(otherAttributes).map(([name, value]) => (
          <>
            <dt>
              <code>{name}</code>
            </dt>
            <dd>{linkTo('attribute', `${name}=${value}`, value)}</dd>
          </>
        ))}
        <TypedAttributes {...message} />
      </dl>
    </section>
  );
}

/** A typed attribute can hold a megabyte, so only its start is shown. */
const VALUE_CHARS_MAX = 1000;

function TypedAttributes({ typedAttributes = {} }: Message) {
  const rows = Object.entries(typedAttributes).map(([name, { type, value, valueBase64 = '' }]) => {
    const text = value ?? valueBase64;
    return (
      <>
        <dt>
          <code>{name}</code>
        </dt>
        <dd>
          <bdi>{text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX)}…` : text}</bdi>{' '}
          <small class="muted">
            <bdi>{type}</bdi>
            {value === undefined && ', base64'}
          </small>
        </dd>
      </>
    );
  });
  return <>{rows}</>;
}
