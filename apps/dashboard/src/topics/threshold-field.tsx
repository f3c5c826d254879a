// The form field for one of a topic's `alerts`, which is a share, a duration or off.
import { type TopicSetting, durationText, readDuration } from '@rrmq/contract/internal';
import { CheckedField } from '../components/fields.tsx';
import { textOf } from '../components/forms.tsx';
import { percentText } from '../format.ts';

export function formatThreshold({ kind }: TopicSetting, value: unknown): string {
  if (typeof value !== 'number') return 'off';
  return kind === 'fraction' ? percentText(value) : durationText(value);
}

/** Returns `null` for "off", and `undefined` for text that is not valid. */
function parseThreshold(setting: TopicSetting, text: string): number | null | undefined {
  if (/^ *(?:off|none) *$/i.test(text)) return null;
  if (setting.kind === 'duration') {
    const [minMs, maxMs = Infinity] = setting.bounds;
    const ms = readDuration(text);
    return ms !== undefined && ms >= minMs && ms <= maxMs ? ms : undefined;
  }
  const percent = Number(/^ *(\d+(?:\.\d)?) *%? *$/.exec(text)?.[1]);
  return percent <= 100 ? Math.round(percent * 10) / 1000 : undefined;
}

/** Reads a `ThresholdField`. An empty field stands for the default. */
export function readThreshold(form: FormData, setting: TopicSetting): unknown {
  const value = parseThreshold(setting, textOf(form, setting.path));
  return value === undefined ? setting.default : value;
}

export function ThresholdField({ setting, value }: { setting: TopicSetting; value: unknown }) {
  const expected =
    setting.kind === 'duration'
      ? `a duration such as 30m, up to ${formatThreshold(setting, setting.bounds[1])}`
      : 'a share from 0% to 100%, with at most one decimal';
  return (
    <CheckedField
      name={setting.path}
      label={setting.label}
      text={formatThreshold(setting, value)}
      placeholder={formatThreshold(setting, setting.default)}
      check={(text) =>
        parseThreshold(setting, text) === undefined ? `Enter “off” or ${expected}.` : undefined
      }
    />
  );
}
