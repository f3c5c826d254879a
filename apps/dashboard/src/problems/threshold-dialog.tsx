import type { TopicSetting } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { call, topicPath } from '../api.ts';
import { Dialog, type DialogProps } from '../components/forms.tsx';
import { printable } from '../messages/reason.tsx';
import { may } from '../session.ts';
import { ALERTS } from '../topics/setting-groups.ts';
import { ThresholdField, formatThreshold, readThreshold } from '../topics/threshold-field.tsx';

export interface Threshold {
  readonly topic: string;
  readonly setting: TopicSetting;
  readonly limit: number;
  readonly summary: string;
}

/** Returns the threshold that a problem exceeds, if the user may change it. */
export function findThreshold({
  topic,
  threshold,
  summary,
}: ClusterProblem): Threshold | undefined {
  if (topic === undefined || threshold === undefined || !may('manage', topic)) return undefined;
  const setting = ALERTS.settings.find(({ path }) => path === threshold.setting);
  return setting && { topic, setting, limit: threshold.limit, summary };
}

export function ThresholdDialog({
  topic,
  setting,
  limit,
  summary,
  onClose,
}: Threshold & DialogProps) {
  const submit = async (form: FormData) => {
    const value = readThreshold(form, setting);
    const body = { alerts: { [setting.path.replace('alerts.', '')]: value } };
    await call(topicPath(topic), { method: 'PATCH', body, isRepeatable: true });
    return `The threshold is now ${formatThreshold(setting, value)}.`;
  };
  return (
    <Dialog title={`Threshold for ${topic}`} action="Save" submit={submit} onClose={onClose}>
      <p>{printable(summary)}</p>
      <ThresholdField setting={setting} value={limit} />
      <small class="muted">
        The threshold applies to the whole topic, and its default is{' '}
        {formatThreshold(setting, setting.default)}. Enter “off” to turn the rule off. You can
        change it again in the topic's settings.
      </small>
    </Dialog>
  );
}
