import { expect, it } from '@jest/globals';
import { topicSettings } from '@rrmq/contract/internal';
import { SETTING_GROUPS } from '../src/topics/setting-groups.ts';

it('the settings dialog shows every setting that can be changed exactly once', () => {
  const grouped = SETTING_GROUPS.flatMap(({ settings }) => settings.map(({ path }) => path));
  const limitFields = [
    'concurrency',
    'rate',
    'rateFrom',
    'keys.concurrency',
    'keys.rate',
    'keys.exceptions',
    'keys.holdDuringCalls',
    'keys.holdWhileWaiting',
    'keys.byPriority',
  ];
  const changeable = topicSettings.map(({ path }) => path).filter((path) => path !== 'ordering');
  expect([...grouped, ...limitFields].toSorted()).toEqual(changeable.toSorted());
});

it('the labels of the settings say "job" instead of "message"', () => {
  expect(topicSettings.filter(({ label }) => /message/i.test(label))).toEqual([]);
});
