import type { SubscriptionBody, SubscriptionsBody, TopicBody } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, freshnessOf, subscriptionPath, topicPath } from '../api.ts';
import { formatCount } from '../format.ts';
import { Choice } from '../parts/fields.tsx';
import { Dialog, type DialogProps, Field, Opener, parseJson, textOf } from '../parts/forms.tsx';
import { Problem } from '../parts/notices.tsx';
import { topicHref } from '../route.ts';
import { may } from '../session.ts';

interface Fetched extends Partial<SubscriptionsBody> {
  readonly error?: unknown;
}

/** A failure stays within the card: a node of an earlier release does not know the call. */
export const fetchSubscriptions = (
  topic: { readonly name: string; readonly isStale: boolean },
  signal?: AbortSignal,
): Promise<Fetched> =>
  call<'listSubscriptions'>(`${topicPath(topic.name)}/subscriptions`, {
    query: freshnessOf(topic),
    ...(signal && { signal }),
  }).catch((error: unknown) => ({ error }));

const RULES = { refuse: 'Refuse the publish', 'dead-letter': 'Dead-letter the copy' };

export function Subscriptions(props: Fetched & { readonly topic: TopicBody }) {
  const {
    topic: { name, settings },
    sources = [],
    subscribers = [],
    error,
  } = props;
  const isEmpty = sources.length + subscribers.length === 0;
  return (
    <section class="card" aria-labelledby="subscriptions">
      <div class="heading">
        <h2 id="subscriptions">Subscriptions</h2>
        {may('manage', name) && may('receive') && (
          <div class="actions">
            <Opener
              label="Subscribe to a topic"
              dialog={(onClose) => <SubscribeDialog topic={name} onClose={onClose} />}
            />
          </div>
        )}
      </div>
      <Problem error={error} />
      {isEmpty && error === undefined && (
        <p class="muted">There is no source or subscriber to show.</p>
      )}
      {!isEmpty && (
        <div class="scrolls" role="region" aria-label="Table of subscriptions" tabIndex={0}>
          <table>
            <thead>
              <tr>
                <th>Copies go</th>
                <th>Filter</th>
                <th>When full</th>
                <th class="number">Copies</th>
                <th>
                  <span class="unseen">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {sources.map((each) => (
                <Row key={`from ${each.source}`} way="from" subscription={each} />
              ))}
              {subscribers.map((each) => (
                <Row key={`to ${each.topic}`} way="to" subscription={each} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {settings.onCopied === 'remove' && (
        <p class="muted">A message that is copied to a subscriber does not stay in this topic.</p>
      )}
    </section>
  );
}

function Row({ way, subscription }: { way: 'from' | 'to'; subscription: SubscriptionBody }) {
  const { topic, source, filter, whenFull, copied } = subscription;
  const other = way === 'from' ? source : topic;
  const conditions = Object.entries(filter);
  return (
    <tr>
      <th scope="row" class="wraps">
        {way}{' '}
        <a href={topicHref(other)}>
          <b>
            <bdi>{other}</bdi>
          </b>
        </a>
      </th>
      <td class="wraps">
        {conditions.length === 0 && <span class="muted">all messages</span>}
        {conditions.map(([name, values]) => (
          <div key={name}>
            <bdi>{name}</bdi> ={' '}
            <bdi>{values.map((value) => JSON.stringify(value)).join(' or ')}</bdi>
          </div>
        ))}
      </td>
      <td>{whenFull}</td>
      <td class="number">{formatCount(copied)}</td>
      <td>
        {may('manage', topic) && may('receive', source) && (
          <Opener
            label="Edit"
            kind="quiet"
            fullLabel={`Edit copies ${way} ${other}`}
            dialog={(onClose) => (
              <SubscribeDialog topic={topic} known={subscription} onClose={onClose} />
            )}
          />
        )}
        {may('manage', topic) && (
          <Opener
            label="End"
            kind="quiet"
            fullLabel={`End copies ${way} ${other}`}
            dialog={(onClose) => <EndDialog {...subscription} onClose={onClose} />}
          />
        )}
      </td>
    </tr>
  );
}

/** The call that adds a subscription also replaces one. */
async function refuseKnown(topic: string, source: string): Promise<void> {
  const { sources } = await fetchSubscriptions({ name: topic, isStale: false });
  if (sources?.some((each) => each.source === source) !== true) return;
  throw new RangeError(`${topic} subscribes to ${source} already: edit that subscription.`);
}

function SubscribeDialog(props: DialogProps & { topic: string; known?: SubscriptionBody }) {
  const { topic } = props;
  const [known] = useState(props.known);
  const [whenFull, setWhenFull] = useState(known?.whenFull ?? 'refuse');
  const filterText = JSON.stringify(known?.filter ?? {});
  const submit = async (form: FormData) => {
    const source = known?.source ?? textOf(form, 'source');
    const filter = parseJson('The filter is', textOf(form, 'filter').trim() || '{}');
    if (known === undefined) await refuseKnown(topic, source);
    await call(subscriptionPath(topic, source), {
      method: 'PUT',
      body: { filter, whenFull },
      isRepeatable: true,
    });
    return known ? 'The subscription was changed.' : `${topic} gets copies from ${source}.`;
  };
  return (
    <Dialog
      title={known ? `Copies from ${known.source} to ${topic}` : `Subscribe ${topic} to a topic`}
      action={known ? 'Apply' : 'Subscribe'}
      submit={submit}
      onClose={props.onClose}
    >
      {known === undefined && (
        <Field label="Source" hint="Messages that are published there from now on are copied.">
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
        label="Filter, as JSON"
        hint="A message must have each attribute, with one of its values. Empty: all messages."
      >
        <input
          name="filter"
          placeholder='{"country": ["de", "at"]}'
          defaultValue={filterText === '{}' ? '' : filterText}
          autocomplete="off"
        />
      </Field>
      <Choice
        name="whenFull"
        label="When the subscriber is paused or full"
        options={RULES}
        value={whenFull}
        onChoice={setWhenFull}
      />
    </Dialog>
  );
}

function EndDialog({ topic, source, onClose }: DialogProps & SubscriptionBody) {
  const submit = async () => {
    await call(subscriptionPath(topic, source), { method: 'DELETE' });
    return 'The subscription was ended.';
  };
  return (
    <Dialog
      title="End the subscription?"
      action="End"
      isDangerous
      submit={submit}
      onClose={onClose}
    >
      <p>
        <bdi>{topic}</bdi> gets no more copies from <bdi>{source}</bdi>. Those that it has stay.
      </p>
    </Dialog>
  );
}
