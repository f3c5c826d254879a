import assert from 'node:assert/strict';
import { MESSAGES_PER_COMMAND_MAX } from '../../src/limits.ts';
import type { Script } from './script.ts';
import { SUSPEND } from './step-updates.ts';

/** Makes a leased job of topic `t` call one child for each key, and suspends it. A child's text is `<parent>><key>`. */
export function fanOut(t: Script, parent: string, keys: readonly (string | undefined)[]): void {
  const children = { topic: 't', total: keys.length, settle: false, largestBytes: 0 };
  t.record(parent, [{ kind: 'calls', name: 'all', children }]);
  const { token } = t.delivery(parent);
  for (let from = 0; from < keys.length; from += MESSAGES_PER_COMMAND_MAX) {
    const messages = keys.slice(from, from + MESSAGES_PER_COMMAND_MAX).map((key) => ({
      contentType: '',
      body: `${parent}>${key ?? ''}`,
      ...(key !== undefined && { key }),
    }));
    const page = { topic: 't', token, step: 'all', to: 't', from, messages };
    assert(t.run({ kind: 'add-children', ...page }).ok);
  }
  const result = t.record(parent, [], SUSPEND);
  assert('suspended' in result && result.suspended);
}
