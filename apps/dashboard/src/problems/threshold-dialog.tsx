import type { TopicSetting } from '@rrmq/contract/internal';
import { Fragment } from 'preact';
import { call, topicPath } from '../api.ts';
import { Dialog, type DialogProps } from '../components/forms.tsx';
import { TextWithTimes } from '../components/time.tsx';
import { printable } from '../messages/reason.tsx';
import { may } from '../session.ts';
import { ALERTS } from '../topics/setting-groups.ts';
import { ThresholdField, formatThreshold, readThreshold } from '../topics/threshold-field.tsx';
import { type Group, dropRepeats } from './problem-groups.ts';

interface Threshold {
  readonly setting: TopicSetting;
  readonly limit: number;
  readonly summary: string;
}

export interface Thresholds {
  readonly topic: string;
  readonly exceeded: readonly Threshold[];
}

/** Returns the thresholds that some problems of one topic exceed, if the user may change them. */
export function findThresholds(problems: Group): Thresholds | undefined {
  const [{ topic }] = problems;
  if (topic === undefined || !may('manage', topic)) return undefined;
  const all = problems.flatMap(({ threshold, summary }) => {
    const setting = ALERTS.settings.find(({ path }) => path === threshold?.setting);
    return setting && threshold ? { setting, limit: threshold.limit, summary } : [];
  });
  const exceeded = dropRepeats(all, ({ setting }) => setting);
  return exceeded.length > 0 ? { topic, exceeded } : undefined;
}

export function ThresholdDialog({ topic, exceeded, onClose }: Thresholds & DialogProps) {
  const submit = async (form: FormData) => {
    const changed = exceeded
      .map((each) => ({ ...each, value: readThreshold(form, each.setting) }))
      .filter(
        ({ setting, value, limit }) =>
          formatThreshold(setting, value) !== formatThreshold(setting, limit),
      );
    if (changed.length === 0) return 'No threshold was changed.';
    const alerts = Object.fromEntries(
      changed.map(({ setting, value }) => [setting.path.replace('alerts.', ''), value]),
    );
    await call(topicPath(topic), { method: 'PATCH', body: { alerts } });
    const values = changed.map(({ setting, value }) => formatThreshold(setting, value));
    const subject = values.length === 1 ? 'The threshold is' : 'The thresholds are';
    return `${subject} now ${values.join(' and ')}.`;
  };
  return (
    <Dialog title={`Threshold for ${topic}`} action="Save" submit={submit} onClose={onClose}>
      {exceeded.map(({ setting, limit, summary }) => (
        <Fragment key={setting.path}>
          <p>
            <TextWithTimes text={printable(summary)} />
          </p>
          <ThresholdField setting={setting} value={limit} />
          <small class="muted">The default is {formatThreshold(setting, setting.default)}.</small>
        </Fragment>
      ))}
      <small class="muted">
        A threshold applies to the whole topic. Enter “off” to turn its rule off. You can change it
        again in the topic's settings.
      </small>
    </Dialog>
  );
}
