import type { NewMessage } from '@rrmq/queue';
import type { Call } from '../../request/call.ts';
import { preference } from '../../wire/preference.ts';

const readPreference = preference('dead-duplicates');

/**
 * Returns whether to skip the duplicates of dead letters instead of refusing all messages. The client must ask for that,
 * because a client that does not read the results would lose those messages unnoticed.
 */
export const skipsDeadDuplicates = (call: Call, messages: readonly NewMessage[]): boolean =>
  messages.some(({ dedupId }) => dedupId !== undefined) && readPreference(call) === 'skip';
