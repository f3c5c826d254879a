import type { AccessCommand } from '../commands/client-tokens.ts';
import { CLIENT_TOKENS_MAX } from '../limits.ts';
import type { ClientToken } from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';
import { type ReferenceState, refused } from './state.ts';

/** Changes who may call. */
export function changeAccess(state: ReferenceState, command: AccessCommand): QueueResult {
  const { tokens } = state;
  const known = command.kind !== 'require-tokens' && tokens.some(({ id }) => id === command.id);
  switch (command.kind) {
    case 'create-token': {
      if (known) return refused('token-exists');
      const [first] = tokens.length < CLIENT_TOKENS_MAX ? [] : expired(state);
      if (tokens.length >= CLIENT_TOKENS_MAX && first === undefined) {
        return refused('too-many-tokens');
      }
      const { id, name, scopes, expiresAt } = command;
      const digest = Buffer.from(command.digest);
      const others = tokens.filter((each) => each !== first);
      state.lastOrder += 1;
      const { lastOrder: order } = state;
      const createdAt = wallMs(state);
      state.tokens = [...others, { id, order, name, digest, scopes, createdAt, expiresAt }];
      return { ok: true, kind: 'token-created', tokens: state.tokens.length };
    }
    case 'delete-token':
      if (!known) return refused('unknown-token');
      state.tokens = tokens.filter(({ id }) => id !== command.id);
      if (state.tokens.length === 0) state.lastOrder = 0;
      return { ok: true, kind: 'token-deleted', tokens: state.tokens.length };
    case 'require-tokens':
      state.tokensRequired = command.required;
      return { ok: true, kind: 'tokens-required', tokens: tokens.length };
    default:
      return command satisfies never;
  }
}

/** The tokens that have expired; the one that expired first comes first. */
const expired = (state: ReferenceState): ClientToken[] =>
  state.tokens
    .filter(({ expiresAt = Infinity }) => expiresAt <= wallMs(state))
    .toSorted((a, b) => (a.expiresAt ?? 0) - (b.expiresAt ?? 0));

/** When tokens will expire, by the log's time. */
export const expiries = (state: ReferenceState): number[] =>
  state.tokens.flatMap(({ expiresAt = 0 }) =>
    expiresAt > wallMs(state) ? [expiresAt + state.aheadMs] : [],
  );

const wallMs = ({ at, aheadMs }: ReferenceState): number => at - aheadMs;
