import {
  TOPIC_SETTINGS,
  type TopicSettingsBody,
  durationText,
  fieldAt,
  switchNames,
} from '@rrmq/contract/internal';
import { Name } from '../components/name.tsx';
import { Pairs } from '../components/pairs.tsx';
import { formatCount } from '../format.ts';
import { topicHref } from '../route.ts';
import { ALERTS } from './setting-groups.ts';
import { formatThreshold } from './threshold-field.tsx';

const renderLink = ({ topic }: { topic: string }) => (
  <a href={topicHref(topic)}>
    <Name text={topic} />
  </a>
);

const listChangedThresholds = (settings: TopicSettingsBody) =>
  ALERTS.settings.flatMap((setting) => {
    const value = fieldAt(settings, setting.path);
    const isDefault = value === undefined || value === setting.default;
    return isDefault ? [] : [[setting.label, formatThreshold(setting, value)] as const];
  });

/** Lists the optional settings that are on, the changed thresholds and the tags. */
export function Features(settings: TopicSettingsBody) {
  const { deadLetterTo, copyDeadTo, maxCrashes, delayMs, tags = {} } = settings;
  const { maxAgeMs, maxMessages } = settings.deadRetention ?? {};
  const features = Object.entries({
    [TOPIC_SETTINGS['deadLetterTo.topic'].label]: deadLetterTo && renderLink(deadLetterTo),
    [TOPIC_SETTINGS['copyDeadTo.topic'].label]: copyDeadTo && renderLink(copyDeadTo),
    [TOPIC_SETTINGS['deadRetention.maxAgeMs'].label]: maxAgeMs ? durationText(maxAgeMs) : undefined,
    [TOPIC_SETTINGS['deadRetention.maxMessages'].label]:
      typeof maxMessages === 'number' ? formatCount(maxMessages) : undefined,
    [TOPIC_SETTINGS.maxCrashes.label]: maxCrashes,
    [TOPIC_SETTINGS.delayMs.label]: delayMs && durationText(delayMs),
    ...Object.fromEntries(
      switchNames.map((name) => [TOPIC_SETTINGS[name].label, settings[name] && 'on']),
    ),
    ...Object.fromEntries(listChangedThresholds(settings)),
  }).filter(([, value]) => value !== undefined);
  if (features.length + Object.keys(tags).length === 0) return null;
  return (
    <section class="card" aria-labelledby="features">
      <h2 id="features">Options and tags</h2>
      <dl class="pairs">
        <Pairs fields={Object.fromEntries(features)} />
        {Object.entries(tags).map(([name, value]) => (
          <>
            <dt>
              <code>{name}</code>
            </dt>
            <dd>
              <Name text={value} />
            </dd>
          </>
        ))}
      </dl>
    </section>
  );
}
