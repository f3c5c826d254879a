import { expect, it } from '@jest/globals';
import { Cache } from '../src/collections/cache.ts';

it.each([
  ['drops what was set longest ago', ['aa', 'bb', 'cc'], ['bb', 'cc']],
  ['counts an entry that is set again once, and as new', ['aa', 'bb', 'aa', 'cc'], ['aa', 'cc']],
  ['keeps the newest entry whatever it weighs', ['aa', 'heavy'], ['heavy']],
])('a cache %s', (_, keys, kept) => {
  const cache = new Cache<string, string>(4, ({ length }) => length);
  for (const key of keys) cache.set(key, key);
  expect([...new Set(keys)].flatMap((key) => cache.get(key) ?? [])).toEqual(kept);
});
