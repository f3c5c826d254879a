// Builds the response to a successful restore.
import type { Restored } from '@rrmq/contract';
import type { ServingNode } from '../../node/serving-node.ts';
import { messagesIn } from '../topics/topic-body.ts';
import { schedulesToResume } from './resume-restored.ts';

/** The cluster's tokens before a restore. Only the restore can change them while it runs. */
export interface TokensBefore {
  readonly ids: ReadonlySet<string>;
  readonly wereRequired: boolean;
}

export function captureTokens({ queue, guard }: ServingNode): TokensBefore {
  const ids = new Set(queue.tokens.list().map(({ id }) => id));
  return { ids, wereRequired: guard.requiresTokens };
}

export function restoredBody(node: ServingNode, isPaused: boolean, before: TokensBefore): Restored {
  const { queue } = node;
  const topics = queue.topics();
  const messages = topics.reduce((sum, topic) => sum + messagesIn(queue, topic), 0);
  const paused = {
    topics: queue.topicsPausedByRestore().size,
    schedules: schedulesToResume(queue).length,
  };
  // A backup that was saved after a paused restore is still paused.
  const hasPaused = isPaused || paused.topics + paused.schedules > 0;
  const tokens = tokenChanges(node, before);
  return {
    topics: topics.length,
    messages,
    ...(hasPaused && { paused }),
    ...(tokens && { tokens }),
  };
}

function tokenChanges(
  { queue, guard }: ServingNode,
  { ids, wereRequired }: TokensBefore,
): Restored['tokens'] {
  const now = queue.time - queue.aheadMs;
  const restored = queue.tokens
    .list()
    .filter(({ id, expiresAt = Infinity }) => !ids.has(id) && expiresAt > now)
    .map(({ id, name, scopes }) => ({ id, name, scopes: [...scopes] }));
  const nowRequired = guard.requiresTokens && !wereRequired;
  const warnings = [
    restored.length > 0 &&
      'The tokens in "restored" are now valid, even if they were revoked after the backup was saved. Revoke a token with DELETE /v1/tokens/{id}.',
    nowRequired &&
      'The cluster now requires a token for every request, as it did when the backup was saved. Give each client a token. An administrator can create one with POST /v1/tokens.',
  ].filter((text) => text !== false);
  return warnings.length === 0 ? undefined : { restored, nowRequired, warning: warnings.join(' ') };
}
