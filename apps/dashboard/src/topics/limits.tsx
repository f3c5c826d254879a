// Text descriptions of topic and per-key limits.
import {
  type RateUsageBody,
  type TopicRateBody,
  type TopicSettingsBody,
  listRates,
} from '@rrmq/contract/internal';
import { formatCount, formatDateTime, formatExactDuration } from '../format.ts';
import { topicHref } from '../route.ts';

export type KeySettings = NonNullable<TopicSettingsBody['keys']>;
export type Rate = NonNullable<KeySettings['rate']>;
/**
 * A concurrency limit and a rate limit. `null` means no limit. If a per-key exception omits a field, that key has the
 * same limit as other keys.
 */
export type LimitPair = KeySettings['exceptions'][string];

const AS_OTHERS = 'same as other keys';

function describeConcurrency(concurrency: LimitPair['concurrency']): string {
  if (concurrency === undefined) return `concurrency ${AS_OTHERS}`;
  return `concurrency ${concurrency === null ? 'unlimited' : formatCount(concurrency)}`;
}

function describeRate(rate: TopicRateBody | null | undefined): string {
  if (rate === undefined) return `rate ${AS_OTHERS}`;
  if (rate === null) return 'rate unlimited';
  const { limit, periodMs, burst = 0, unit, defaultCost } = rate;
  const amount = unit === undefined ? formatCount(limit) : `${formatCount(limit)} ${unit}`;
  const cost = defaultCost === undefined ? '' : `, default cost ${formatCount(defaultCost)}`;
  return `rate ${amount} per ${formatExactDuration(periodMs)} (burst ${formatCount(burst)}${cost})`;
}

function describeTopicLimits({ concurrency, rate, rateFrom }: TopicSettingsBody): string {
  const own = listRates<TopicRateBody>(rate).map(describeRate).join(', ') || describeRate(null);
  const rates = rateFrom === undefined ? own : `shares the rates of “${rateFrom}”`;
  return `${describeConcurrency(concurrency)}, ${rates}`;
}

export const describeLimits = ({ concurrency, rate }: LimitPair): string =>
  `${describeConcurrency(concurrency)}, ${describeRate(rate)}`;

function describeHold({ holdWhileWaiting, holdDuringCalls }: KeySettings): string {
  if (holdWhileWaiting) return ', held while a job waits';
  return holdDuringCalls === false ? ', freed while a job calls a child' : '';
}

/**
 * Returns descriptions of the topic's limits, the default per-key limits and each per-key exception, indexed by display
 * label.
 */
function descriptionsByLabel(settings: TopicSettingsBody): Map<string, string> {
  const { keys } = settings;
  if (keys === undefined) return new Map();
  const exceptions = Object.entries(keys.exceptions).map(
    ([key, own]) => [`Key “${key}”`, describeLimits(own)] as const,
  );
  return new Map([
    ['Topic', describeTopicLimits(settings)],
    [
      'Per key',
      `${describeLimits(keys)}${describeHold(keys)}${keys.byPriority ? ', by priority' : ''}`,
    ],
    ...exceptions,
  ]);
}

export function limitChanges(before: TopicSettingsBody, after: TopicSettingsBody) {
  const [old, next] = [descriptionsByLabel(before), descriptionsByLabel(after)];
  return [...new Set([...old.keys(), ...next.keys()])]
    .map((label) => ({
      label,
      before: old.get(label) ?? AS_OTHERS,
      after: next.get(label) ?? AS_OTHERS,
    }))
    .filter((each) => each.before !== each.after);
}

function RateUsage({ owner, pausedUntil, rates }: RateUsageBody) {
  return (
    <>
      {owner !== undefined && (
        <>
          <dt>Rate owner</dt>
          <dd>
            <a href={topicHref(owner)}>
              <bdi>{owner}</bdi>
            </a>
          </dd>
        </>
      )}
      {rates.map(({ unit = 'deliveries', limit, periodMs, used }) => (
        <>
          <dt>Last {formatExactDuration(periodMs)}</dt>
          <dd class="progress-bar rate-usage">
            <progress aria-label={`Used ${unit}`} max={limit} value={used} />
            <span>
              {formatCount(used)} of {formatCount(limit)} {unit}
            </span>
          </dd>
        </>
      ))}
      {pausedUntil !== undefined && (
        <>
          <dt>Paused</dt>
          <dd>by a handler until {formatDateTime(pausedUntil)}</dd>
        </>
      )}
    </>
  );
}

export function Limits(props: { settings: TopicSettingsBody; usage: RateUsageBody | undefined }) {
  const { settings, usage } = props;
  return (
    <section class="card" aria-labelledby="limits">
      <h2 id="limits">Limits</h2>
      <div class="scrolls" role="group" aria-label="Limit list" tabIndex={0}>
        <dl class="pairs">
          {usage && <RateUsage {...usage} />}
          {[...descriptionsByLabel(settings)].map(([owner, description]) => (
            <>
              <dt>
                <bdi>{owner}</bdi>
              </dt>
              <dd>{description}</dd>
            </>
          ))}
        </dl>
      </div>
    </section>
  );
}
