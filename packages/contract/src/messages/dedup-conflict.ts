/**
 * Checks the rules between the deduplication options. Returns the option that breaks one, and the rest of the sentence
 * that starts with its name. The CLI calls this function too, so this file must not import Zod.
 */
export function findDedupConflict(
  options: Partial<Record<'dedupId' | 'dedupUntil' | 'onDuplicate', string | undefined>>,
): readonly [field: string, text: string] | undefined {
  const { dedupId, dedupUntil, onDuplicate } = options;
  if (dedupId === undefined && (dedupUntil ?? onDuplicate) !== undefined)
    return [dedupUntil === undefined ? 'onDuplicate' : 'dedupUntil', 'requires dedupId'];
  if (onDuplicate === 'replace' && dedupUntil !== 'started')
    return ['onDuplicate', 'can only be "replace" if dedupUntil is "started"'];
  return undefined;
}
