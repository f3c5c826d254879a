// A misspelled variable is ignored, and the node then looks healthy without the protection that the operator asked for.
import { type SettingSources, listKnownVariables } from './settings.ts';

/**
 * The prefixes of the settings whose absence is noticed only after data is lost or exposed. Other names that start with `RRMQ_` may
 * belong to the CLI, to an SDK or to the user's own programs.
 */
const WATCHED_PREFIXES = ['RRMQ_BACKUP', 'RRMQ_RESTORE', 'RRMQ_REQUIRE', 'RRMQ_ADMIN'];

/** What Kubernetes appends to the name of a service, such as `rrmq-backup`, in the variables of every pod. */
const SERVICE_SUFFIX =
  /_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT|PORT_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?)$/;

export interface UnknownVariable {
  readonly name: string;
  /** The known variables with the same prefix. */
  readonly alternatives: readonly string[];
}

/** Returns the variables that look like misspelled settings. Their values may be secret, so the result omits them. */
export function findUnknownVariables(
  environment: SettingSources['environment'],
): UnknownVariable[] {
  const known = listKnownVariables();
  const unknown = Object.keys(environment)
    .filter((name) => (environment[name] ?? '') !== '')
    .filter((name) => !known.includes(name) && !SERVICE_SUFFIX.test(name));
  return WATCHED_PREFIXES.flatMap((prefix) => {
    const hasPrefix = (name: string): boolean => name.startsWith(prefix);
    const alternatives = known.filter(hasPrefix);
    return unknown.filter(hasPrefix).map((name) => ({ name, alternatives }));
  });
}
