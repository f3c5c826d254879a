import type { PeekedBody } from '@rrmq/contract/internal';
import { Name } from '../components/name.tsx';
import { Pairs } from '../components/pairs.tsx';
import { formatCount } from '../format.ts';
import { messageHref, topicHref } from '../route.ts';
import { Moment } from './moment.tsx';
import { Reason } from './reason.tsx';

const DEATHS = {
  failures: 'Out of attempts',
  rejected: 'Rejected',
  expired: 'Time to live expired',
  overflow: 'The topic was full',
};

/** Shows where a moved dead letter or a copy of one came from, and why it failed there. */
export function Origin({ origin }: Pick<PeekedBody, 'origin'>) {
  if (origin === undefined) return null;
  return (
    <section class="card" aria-labelledby="origin">
      <h2 id="origin">Origin</h2>
      <dl class="pairs">
        <dt>{origin.copy ? 'Copy of a dead letter in' : 'Dead-lettered by'}</dt>
        <dd>
          <a href={topicHref(origin.topic)}>
            <Name text={origin.topic} />
          </a>
        </dd>
        <Pairs
          fields={{
            'Original ID': origin.copy && (
              <a href={messageHref(origin.topic, origin.id)}>{origin.id}</a>
            ),
            'Original deduplication ID': origin.dedupId,
            Cause: origin.death && DEATHS[origin.death],
          }}
        />
        <dt>First published</dt>
        <dd>
          <Moment at={origin.publishedAt} />
        </dd>
        <dt>Earlier deliveries</dt>
        <dd>{formatCount(origin.deliveries)}</dd>
      </dl>
      {origin.reason !== '' && <Reason text={origin.reason} isOpen />}
    </section>
  );
}
