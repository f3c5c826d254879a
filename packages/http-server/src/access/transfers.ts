// The access rule for message content: a token takes content only from where it may receive, and
// writes only where it may publish. Every request that carries content beyond the scope of its
// endpoint describes that as a `Transfer`. The `read` scope allows no transfer, because even a
// subscription can block or drain its source.
import { ErrorReply } from '../replies/reply.ts';
import { forbidden } from './guard.ts';
import type { Grant } from './tokens.ts';

/** Stands for every topic. No topic has an empty name, so only a scope for all topics matches that name. */
export const ANY_TOPIC = '';

/** The path that messages, results or parts of them take. An omitted end is the client itself. */
export interface Transfer {
  readonly from?: string | undefined;
  readonly to?: string | undefined;
}

interface MissingScope {
  readonly kind: 'receive' | 'publish';
  readonly topic: string;
}

/** Returns the first scope that the client would need to carry the content itself, but does not have. */
export function findMissingScope(grant: Grant, { from, to }: Transfer): MissingScope | undefined {
  if (from !== undefined && from !== to && !grant.may('receive', from))
    return { kind: 'receive', topic: from };
  return to === undefined || grant.may('publish', to) ? undefined : { kind: 'publish', topic: to };
}

const ANY_ORIGIN = new ErrorReply(
  'forbidden',
  'Returning jobs to their origin requires the scope "publish:*". Name a target topic with "to", or use a token that has this scope.',
  [],
  'access',
);

/** Returns an error that names the missing scope, unless the client may make the transfer. */
export function checkTransfer(grant: Grant, transfer: Transfer): ErrorReply | undefined {
  const missing = findMissingScope(grant, transfer);
  if (missing === undefined) return undefined;
  return missing.topic === ANY_TOPIC ? ANY_ORIGIN : forbidden(missing.kind, missing.topic);
}

/** Returns an error unless the client may see the content of a topic's messages. */
export const checkReadable = (grant: Grant, topic: string): ErrorReply | undefined =>
  grant.may('read', topic) ? undefined : forbidden('read', topic);

/** The part of a redrive or a bulk operation that decides its scope. */
interface JobChoice {
  readonly ids?: readonly string[] | undefined;
}

/** Returns the scope that changes the chosen jobs. A filter beside `ids` can only narrow them. */
export const scopeToChange = ({ ids }: JobChoice): 'control' | 'manage' =>
  ids === undefined ? 'manage' : 'control';

/** Returns an error unless the client may change the chosen jobs of a topic. */
export function checkChangeable(
  grant: Grant,
  topic: string,
  choice: JobChoice,
): ErrorReply | undefined {
  const scope = scopeToChange(choice);
  return grant.may(scope, topic) ? undefined : forbidden(scope, topic);
}

/** Checks a redrive or a replay. Without a target, the messages stay in their topic, so they need no further scope. */
export const checkRepublish = (
  grant: Grant,
  from: string,
  to: string | undefined,
): ErrorReply | undefined => (to === undefined ? undefined : checkTransfer(grant, { from, to }));
