import { expect, it } from '@jest/globals';
import type { TopicBody } from '@rrmq/contract/internal';
import { withoutDefaultLimits } from '../src/topics/retry-limits.ts';

const SHOWN = { maxFailures: 1, maxCrashes: 3 };

it.each<[TopicBody['explicitLimits'], object, object]>([
  [[], SHOWN, {}],
  [[], { ...SHOWN, maxCrashes: 1 }, { maxCrashes: 1 }],
  [[], { ...SHOWN, maxFailures: 10 }, { ...SHOWN, maxFailures: 10 }],
  [['maxCrashes'], SHOWN, { maxCrashes: 3 }],
  [['maxFailures'], SHOWN, SHOWN],
  [undefined, SHOWN, SHOWN],
])('with the explicit limits %j, the form %j sends %j', (explicitLimits, edited, sent) => {
  const settings = SHOWN as TopicBody['settings'];
  const topic = { settings, ...(explicitLimits && { explicitLimits }) };
  expect(withoutDefaultLimits(edited, topic)).toEqual(sent);
});
