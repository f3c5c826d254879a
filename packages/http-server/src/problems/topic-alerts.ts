import { isDeepStrictEqual } from 'node:util';
import { type PutTopicBody, TOPIC_SETTINGS } from '@rrmq/contract/internal';
import type { TopicSettings } from '@rrmq/queue';

type Alerts = Required<NonNullable<TopicSettings['alerts']>>;

const DEFAULT_ALERTS: Alerts = {
  maxDeadShare: TOPIC_SETTINGS['alerts.maxDeadShare'].default,
  maxFailedShare: TOPIC_SETTINGS['alerts.maxFailedShare'].default,
  maxWaitMs: TOPIC_SETTINGS['alerts.maxWaitMs'].default,
  maxSkippedMs: TOPIC_SETTINGS['alerts.maxSkippedMs'].default,
  maxUnattendedMs: TOPIC_SETTINGS['alerts.maxUnattendedMs'].default,
};

/** Returns the thresholds that apply to a topic. */
export const getAlerts = (settings: TopicSettings | undefined): Alerts => ({
  ...DEFAULT_ALERTS,
  ...settings?.alerts,
});

/**
 * Returns the thresholds of a request, unless they are the defaults, which are neither stored nor
 * shown. The default of `maxUnattendedMs` is always left out, so that a request equals the settings
 * that were stored before `unattendedAlerts`.
 */
export function parseAlerts(body: PutTopicBody): Pick<TopicSettings, 'alerts'> {
  const alerts = { ...DEFAULT_ALERTS, ...body.alerts };
  if (isDeepStrictEqual(alerts, DEFAULT_ALERTS)) return {};
  const { maxUnattendedMs, ...others } = alerts;
  return { alerts: maxUnattendedMs === DEFAULT_ALERTS.maxUnattendedMs ? others : alerts };
}
