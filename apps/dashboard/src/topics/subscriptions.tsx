import type { SubscriptionBody, SubscriptionsBody, TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, freshnessOf, ifMatch, saveDefinition, subscriptionPath, topicPath } from '../api.ts';
import { useDryRun } from '../components/cascade.tsx';
import { Choice } from '../components/fields.tsx';
import {
  Dialog,
  type DialogProps,
  Field,
  DialogButton,
  parseJson,
  textOf,
} from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { ManagedNotice, Problem } from '../components/notices.tsx';
import { formatCount } from '../format.ts';
import { topicHref } from '../route.ts';
import { may } from '../session.ts';
import { describeDiscards } from './discards.ts';

interface Fetched extends Partial<SubscriptionsBody> {
  readonly error?: unknown;
}

/** Loads a topic's subscriptions. Returns errors instead of throwing, so that the rest of the page still works. */
export const fetchSubscriptions = (
  topic: { readonly name: string; readonly isStale: boolean },
  signal?: AbortSignal,
): Promise<Fetched> =>
  call<'listSubscriptions'>(`${topicPath(topic.name)}/subscriptions`, {
    query: freshnessOf(topic),
    ...(signal && { signal }),
  }).catch((error: unknown) => ({ error }));

const RULES = { refuse: 'Reject the publish', 'dead-letter': 'Dead-letter the copy' };

export function Subscriptions(props: Fetched & { readonly topic: TopicBody }) {
  const {
    topic: { name, settings },
    sources = [],
    subscribers = [],
    error,
  } = props;
  const hasNoTaker = error === undefined && subscribers.length === 0;
  const discards = hasNoTaker ? describeDiscards(name, { ...props, subscribers }) : undefined;
  const isEmpty = sources.length + subscribers.length === 0;
  return (
    <section class="card" aria-labelledby="subscriptions">
      <div class="heading">
        <h2 id="subscriptions">Subscriptions</h2>
        {may('manage', name) && may('publish', name) && may('receive') && (
          <div class="actions">
            <DialogButton
              label="Subscribe to a topic"
              dialog={(onClose) => <SubscribeDialog topic={name} onClose={onClose} />}
            />
          </div>
        )}
      </div>
      <Problem error={error} />
      {isEmpty && error === undefined && <p class="muted">No subscriptions.</p>}
      {!isEmpty && (
        <div class="scrolls" role="region" aria-label="Subscription table" tabIndex={0}>
          <table class="stacks">
            <thead>
              <tr>
                <th>Topic</th>
                <th>Filter</th>
                <th>When full</th>
                <th class="number">Copied</th>
                <th>
                  <span class="unseen">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {sources.map((each) => (
                <Row key={`from ${each.source}`} direction="from" subscription={each} />
              ))}
              {subscribers.map((each) => (
                <Row key={`to ${each.topic}`} direction="to" subscription={each} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {settings.onCopied === 'remove-all' && (
        <p class={discards === undefined ? 'muted' : 'banner warn'}>
          {discards ?? 'This topic only forwards jobs. It discards those that no subscriber takes.'}
        </p>
      )}
      {settings.onCopied === 'remove' && (
        <p class="muted">Jobs are removed from this topic once they are copied to a subscriber.</p>
      )}
    </section>
  );
}

function Row({
  direction,
  subscription,
}: {
  direction: 'from' | 'to';
  subscription: SubscriptionBody;
}) {
  const { topic, source, filter, match, whenFull, deadLetterTo, copied } = subscription;
  const other = direction === 'from' ? source : topic;
  const conditions = Object.entries(filter);
  return (
    <tr>
      <th scope="row" class="wraps wide">
        {direction}{' '}
        <a href={topicHref(other)}>
          <b>
            <Name text={other} />
          </b>
        </a>{' '}
        {subscription.managed && <small class="muted">managed by a file</small>}
      </th>
      <td class="wraps wide" data-label="Filter">
        {conditions.length === 0 && match === undefined && <span class="muted">all jobs</span>}
        {conditions.map(([name, values]) => (
          <div key={name}>
            <bdi>{name}</bdi> ={' '}
            <bdi>{values.map((value) => JSON.stringify(value)).join(' or ')}</bdi>
          </div>
        ))}
        {match && <code>{JSON.stringify(match)}</code>}
      </td>
      <td data-label="When full">
        {whenFull}
        {deadLetterTo !== undefined && (
          <>
            {' to '}
            <a href={topicHref(deadLetterTo)}>
              <Name text={deadLetterTo} />
            </a>
          </>
        )}
      </td>
      <td class="number" data-label="Copied">
        {formatCount(copied)}
      </td>
      <td>
        {may('manage', topic) && may('publish', topic) && may('receive', source) && (
          <DialogButton
            label="Edit"
            kind="quiet"
            fullLabel={`Edit subscription from ${source} to ${topic}`}
            dialog={(onClose) => (
              <SubscribeDialog topic={topic} existing={subscription} onClose={onClose} />
            )}
          />
        )}
        {may('manage', topic) && (
          <DialogButton
            label="Remove"
            kind="quiet"
            fullLabel={`Remove subscription from ${source} to ${topic}`}
            dialog={(onClose) => <RemoveDialog {...subscription} onClose={onClose} />}
          />
        )}
      </td>
    </tr>
  );
}

/** Throws if the subscription already exists, because PUT would silently change the existing subscription. */
function SubscribeDialog(props: DialogProps & { topic: string; existing?: SubscriptionBody }) {
  const { topic } = props;
  const [existing] = useState(props.existing);
  const [whenFull, setWhenFull] = useState(existing?.whenFull ?? 'refuse');
  const filterText = JSON.stringify(existing?.filter ?? {});
  const submit = async (form: FormData) => {
    const source = existing?.source ?? textOf(form, 'source');
    const filter = parseJson('The filter is', textOf(form, 'filter') || '{}');
    const patterns = textOf(form, 'match');
    const definition = {
      filter,
      whenFull,
      match: patterns === '' ? undefined : parseJson('The patterns are', patterns),
      deadLetterTo: (whenFull === 'dead-letter' && textOf(form, 'deadLetterTo')) || undefined,
      recordSource: existing?.recordSource,
      keepIfMissing: existing?.keepIfMissing,
    };
    await saveDefinition(subscriptionPath(topic, source), definition, existing);
    return existing ? 'Subscription updated.' : `Subscribed “${topic}” to “${source}”.`;
  };
  return (
    <Dialog
      title={
        existing
          ? `Edit subscription from ${existing.source} to ${topic}`
          : `Subscribe ${topic} to a topic`
      }
      action={existing ? 'Save' : 'Subscribe'}
      submit={submit}
      onClose={props.onClose}
    >
      {existing?.managed && <ManagedNotice noun="subscription" />}
      {existing === undefined && (
        <Field
          label="Source topic"
          hint="New jobs published to the source are copied to this topic. The source's setting “After fan-out” decides whether it keeps them too."
        >
          <input
            name="source"
            required
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
          />
        </Field>
      )}
      <Field
        label="Filter (JSON)"
        hint="A job must have every listed attribute, with one of the listed values. Leave empty to copy all jobs."
      >
        <input
          name="filter"
          placeholder='{"country": ["de", "at"]}'
          defaultValue={filterText === '{}' ? '' : filterText}
          autocomplete="off"
        />
      </Field>
      <Field
        label="Patterns (JSON)"
        hint="Optional conditions with operators, on the attributes or the body."
      >
        <input
          name="match"
          placeholder='{"body": {"total": [{"numeric": [">", 100]}]}}'
          defaultValue={existing?.match ? JSON.stringify(existing.match) : ''}
          autocomplete="off"
        />
      </Field>
      {existing && <ForwardingNotice source={existing.source} />}
      <Choice
        name="whenFull"
        label="When the subscriber is paused or full"
        options={RULES}
        value={whenFull}
        onChoice={setWhenFull}
      />
      {whenFull === 'dead-letter' && (
        <Field label="Dead-letter topic" hint="Leave empty to keep dead letters in the subscriber.">
          <input
            name="deadLetterTo"
            defaultValue={existing?.deadLetterTo ?? ''}
            autocomplete="off"
          />
        </Field>
      )}
    </Dialog>
  );
}

/** Warns if the source discards the jobs that a subscription no longer takes. */
function ForwardingNotice({ source }: { source: string }) {
  const { result } = useDryRun((signal) => call<'getTopic'>(topicPath(source), { signal }));
  return result?.settings.onCopied === 'remove-all' ? (
    <p class="banner warn" role="status">
      <bdi>{source}</bdi> only forwards jobs, so it permanently discards every new job that no
      subscriber takes.
    </p>
  ) : null;
}

function RemoveDialog(props: DialogProps & SubscriptionBody) {
  const { topic, source, onClose } = props;
  const submit = async () => {
    await call(subscriptionPath(topic, source), { method: 'DELETE', headers: ifMatch(props) });
    return 'Subscription removed.';
  };
  return (
    <Dialog
      title="Remove subscription?"
      action="Remove"
      isDangerous
      submit={submit}
      onClose={onClose}
    >
      <p>
        <bdi>{topic}</bdi> will stop receiving copies from <bdi>{source}</bdi>. Jobs that were
        already copied are kept.
      </p>
      <ForwardingNotice source={source} />
      {props.managed && <ManagedNotice noun="subscription" />}
    </Dialog>
  );
}
