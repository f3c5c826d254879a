// The layout of the settings dialog. `LimitFields` adds the rate and concurrency limits.
import {
  type SettingPath,
  TOPIC_SETTINGS,
  type TopicSetting,
  switchNames,
} from '@rrmq/contract/internal';

export interface SettingGroup {
  readonly title: string;
  readonly summary?: string;
  readonly settings: readonly TopicSetting[];
}

const select = (...paths: SettingPath[]): TopicSetting[] =>
  paths.map((path) => ({ ...TOPIC_SETTINGS[path], path }));

export const RETENTION: SettingGroup = {
  title: 'Retention',
  summary: 'The oldest completed jobs are removed as soon as any limit is reached.',
  settings: select('retention.completedMs', 'retention.maxMessages', 'retention.maxBytes'),
};

export const ALERTS: SettingGroup = {
  title: 'Alerts',
  summary: 'A problem is listed when a threshold is exceeded. Enter “off” to turn a rule off.',
  settings: select(
    'alerts.maxDeadShare',
    'alerts.maxFailedShare',
    'alerts.maxWaitMs',
    'alerts.maxSkippedMs',
    'alerts.maxUnattendedMs',
  ),
};

export const SETTING_GROUPS: readonly SettingGroup[] = [
  RETENTION,
  {
    title: 'Retries',
    summary:
      'The delay before a retry doubles after each failure. Jitter shortens each delay by a random share. With a crash limit, an expired lease does not count as a failure.',
    settings: select(
      'backoff.initialMs',
      'backoff.maxMs',
      'backoff.jitter',
      'maxFailures',
      'maxCrashes',
    ),
  },
  {
    title: 'Dead letters',
    summary:
      'Without a dead-letter topic, failed jobs stay in this topic as dead letters. The oldest ones are deleted as soon as a limit is reached.',
    settings: select(
      'deadRetention.maxAgeMs',
      'deadRetention.maxMessages',
      'copyDeadTo.topic',
      'deadLetterTo.topic',
      'deadLetterTo.restartTtl',
    ),
  },
  {
    title: 'Delivery',
    settings: select(
      'leaseMs',
      'limits.maxInFlight',
      'dedupMs',
      'delayMs',
      'ttlMs',
      'onExpiry',
      'onCopied',
      ...switchNames,
    ),
  },
  {
    title: 'Capacity',
    summary: 'Dead letters and completed jobs do not count toward these limits.',
    settings: select(
      'limits.maxMessages',
      'limits.maxBytes',
      'limits.maxMessageBytes',
      'limits.overflow',
    ),
  },
  ALERTS,
  {
    title: 'Tags',
    settings: select('tags'),
  },
];
