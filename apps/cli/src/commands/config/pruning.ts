// Decides what `--prune` deletes. Applications store schedules and subscriptions too, often one for each customer, and
// nothing would store those again.
import { fieldAt } from '@rrmq/contract/internal';
import {
  type Resource,
  type Resources,
  isDeclarable,
  isManaged,
  labelOf,
  ofKind,
  referencesOf,
  topicLabel,
} from './resources.ts';

/** What becomes of the resources that no file defines. Finished one-off schedules stay, and are in neither list. */
export interface Pruning {
  readonly deleted: readonly Resource[];
  readonly leftAlone: readonly Resource[];
}

export const NO_PRUNING: Pruning = { deleted: [], leftAlone: [] };

export function planPruning(wanted: Resources, current: Resources): Pruning {
  const others = [...current.values()].filter(
    (each) => !wanted.has(labelOf(each)) && each.isFinished !== true,
  );
  const isForeign = (each: Resource): boolean => !isManaged(each) || !isDeclarable(each);
  // The workers of a periodic task keep using its topic, even if a file takes the name of its schedule.
  const periodic = ofKind(current, 'schedule').filter(({ isPeriodic }) => isPeriodic);
  const foreign = [...others, ...wanted.values(), ...periodic].filter(isForeign);
  const needed = new Set([
    ...foreign.flatMap(listNeededTopics),
    ...listHookTopics(wanted, current),
    // A subscription that the token cannot see is in none of the files that it applies.
    ...others.filter(({ hasHiddenSubscriptions }) => hasHiddenSubscriptions).map(labelOf),
  ]);
  // A topic that stays keeps its settings, so it still needs the owner of its rates and the topics that get its dead letters.
  for (const label of needed) {
    const topic = wanted.has(label) ? undefined : current.get(label);
    for (const target of topic ? listNeededTopics(topic) : []) needed.add(target);
  }
  const stays = (each: Resource): boolean => isForeign(each) || needed.has(labelOf(each));
  return { deleted: others.filter((each) => !stays(each)), leftAlone: others.filter(stays) };
}

/** Returns the labels of the topics that a resource uses. With `keepIfMissing`, a subscription still uses its subscriber. */
function listNeededTopics(resource: Resource): string[] {
  const names = referencesOf(resource).map(([, topic]) => topic);
  return (resource.kind === 'subscription' ? [resource.name, ...names] : names).map(topicLabel);
}

/** Returns the labels of the topics that workers have set up for the `onDead` hooks of the topics in the files. */
function listHookTopics(wanted: Resources, current: Resources): string[] {
  return ofKind(wanted, 'topic').flatMap((topic) => {
    const target = fieldAt(current.get(labelOf(topic))?.fields ?? {}, 'copyDeadTo.topic');
    const isKept = typeof target === 'string' && topic.fields['copyDeadTo'] === undefined;
    return isKept ? [topicLabel(target)] : [];
  });
}
