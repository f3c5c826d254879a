import type { Cascading } from '@rrmq/client';
import { fieldAt } from '@rrmq/contract/internal';
import { byCodeUnit, topicFields } from './canonical.ts';
import {
  type Fields,
  type Identity,
  type Kind,
  type Resource,
  type Resources,
  isFields,
  isSame,
  labelOf,
  ofKind,
  referencesOf,
  topicLabel,
} from './resources.ts';
import { withComparableLimit } from './retry-limits.ts';
import { SubscriptionGraph } from './subscription-graph.ts';

/** One write. A creation has no `before`, and a deletion has no `after`. */
export type Change = Identity &
  Cascading & {
    readonly before: Resource | undefined;
    readonly after: Fields | undefined;
    /** Number of messages in a topic that is to be deleted. */
    readonly messages?: number;
  };

export type Action = 'create' | 'update' | 'delete';

export function actionOf({ before, after }: Change): Action {
  if (before === undefined) return 'create';
  return after === undefined ? 'delete' : 'update';
}

/** Returns the settings that replace those of a topic. A `copyDeadTo` that the file omits is kept. */
export function settingsToSend(before: Resource | undefined, after: Fields): Fields {
  const copyDeadTo = before?.info?.settings.copyDeadTo;
  return copyDeadTo === undefined ? after : { copyDeadTo, ...after };
}

/**
 * Lists the changes that make a cluster match a file, and that delete `pruned`. The order of the file does not affect
 * the result.
 */
export function differences(
  wanted: Resources,
  current: Resources,
  pruned: readonly Resource[],
): Change[] {
  const changes: Change[] = [];
  for (const [label, { fields: declared, keepsKeyLimits, ...identity }] of wanted) {
    let before = current.get(label);
    const after = keepsKeyLimits === true ? withKeyLimits(declared, before) : declared;
    const target = before?.info?.settings.copyDeadTo?.topic;
    // A worker with an `onDead` hook sets `copyDeadTo` by itself, so the cluster keeps a value that the file omits.
    if (before !== undefined && target !== undefined && after['copyDeadTo'] === undefined) {
      const { copyDeadTo: _kept, ...fields } = before.fields;
      before = { ...before, fields };
    }
    if (before?.info !== undefined)
      before = { ...before, fields: withComparableHold(before.fields, after) };
    if (before?.info !== undefined) before = withComparableLimit(before, after);
    if (!isSame(before?.fields, after)) changes.push({ ...identity, before, after });
  }
  for (const before of pruned) changes.push({ ...before, before, after: undefined });
  return changes.toSorted((a, b) => byCodeUnit(labelOf(a), labelOf(b)));
}

/** Adds the limits of single keys that a topic has now, which applications and operators set for each tenant. */
function withKeyLimits(declared: Fields, topic: Resource | undefined): Fields {
  const exceptions = topic && fieldAt(topic.fields, 'keys.exceptions');
  if (exceptions === undefined) return declared;
  return topicFields({
    ...declared,
    keys: { ...(declared['keys'] as Fields | undefined), exceptions },
  });
}

/**
 * Gives the fields of an existing topic `keys.holdDuringCalls` only if the file has it. The cluster keeps a value that
 * the file omits, and a response omits the setting while it is on.
 */
function withComparableHold({ keys: stored, ...fields }: Fields, after: Fields): Fields {
  const { holdDuringCalls = true, ...others } = isFields(stored) ? stored : {};
  const isDeclared = fieldAt(after, 'keys.holdDuringCalls') !== undefined;
  const keys = isDeclared ? { ...others, holdDuringCalls } : others;
  return topicFields({ ...fields, keys });
}

/**
 * Orders changes so that the cluster accepts each one, and so that no message misses its copies in between. New
 * subscriptions therefore come before a change of `onCopied`, and before the deletion of the subscriptions they replace.
 */
export function ordered(changes: readonly Change[], current: Resources): Change[] {
  const select = (kind: Kind, ...actions: Action[]): Change[] =>
    changes.filter((each) => each.kind === kind && actions.includes(actionOf(each)));
  const graph = new SubscriptionGraph();
  const oldAndNew = [...ofKind(current, 'subscription'), ...select('subscription', 'create')];
  const canCoexist = oldAndNew.every((each) => graph.add(each) === undefined);
  const unsubscribes = select('subscription', 'delete');
  const creations = select('topic', 'create');
  const deletions = select('topic', 'delete');
  const updates = planUpdates(select('topic', 'update'), creations, deletions);
  return [
    ...updates.first,
    ...topicCreations(creations),
    ...(canCoexist ? [] : unsubscribes),
    ...select('subscription', 'create', 'update'),
    ...updates.main,
    ...(canCoexist ? unsubscribes : []),
    // A renamed schedule must not run under both names.
    ...select('schedule', 'delete'),
    ...select('schedule', 'create', 'update'),
    ...deletions.filter(({ before }) => getRateOwner(before?.fields) !== undefined),
    ...updates.last,
    ...deletions.filter(({ before }) => getRateOwner(before?.fields) === undefined),
  ];
}

const getRateOwner = (fields: Fields | undefined): string | undefined =>
  fields?.['rateFrom'] as string | undefined;

const hasRate = (fields: Fields | undefined): boolean => fields?.['rate'] !== undefined;

/**
 * Orders the updates of topics so that an owner has its rates for as long as another topic shares them. An owner gets
 * its rates in a step of its own before a sharing topic is created, and loses them after one is deleted.
 */
function planUpdates(
  updates: readonly Change[],
  creations: readonly Change[],
  deletions: readonly Change[],
): Record<'first' | 'main' | 'last', Change[]> {
  const ofCreated = new Set(creations.map(({ after }) => getRateOwner(after)));
  const ofDeleted = new Set(deletions.map(({ before }) => getRateOwner(before?.fields)));
  const first: Change[] = [];
  const main: Change[] = [];
  const last: Change[] = [];
  for (const update of updates) {
    const { name, before, after } = update;
    if (ofCreated.has(name) && !hasRate(before?.fields)) {
      const [gain, rest] = splitUpdate(update, {
        ...before?.fields,
        rateFrom: null,
        rate: after?.['rate'],
      });
      first.push(...gain);
      main.push(...rest);
    } else if (ofDeleted.has(name) && !hasRate(after)) {
      const [rest, loss] = splitUpdate(update, {
        ...after,
        rateFrom: null,
        rate: before?.fields['rate'],
      });
      main.push(...rest);
      last.push(...loss);
    } else main.push(update);
  }
  const rank = ({ before, after }: Change): number =>
    Number(hasRate(before?.fields)) - Number(hasRate(after));
  return { first, main: main.toSorted((a, b) => rank(a) - rank(b)), last };
}

/** Splits an update into the steps to and from intermediate settings. A step that changes nothing is left out. */
function splitUpdate(update: Change, settings: Fields): [Change[], Change[]] {
  const { before, after } = update;
  const fields = topicFields(settings);
  if (isSame(fields, after)) return [[update], []];
  if (before === undefined || isSame(fields, before.fields)) return [[], [update]];
  return [[{ ...update, after: fields }], [{ ...update, before: { ...before, fields } }]];
}

/**
 * Puts each new topic after the owner of its rates and the topics that get its dead letters. In a cycle, one topic gets
 * its dead-letter topics in a second step.
 */
function topicCreations(creations: readonly Change[]): Change[] {
  const pending = new Map(creations.map((each) => [labelOf(each), each]));
  const listTargets = (change: Change): Change[] =>
    referencesOf({ ...change, fields: change.after ?? {} }).flatMap(
      ([, topic]) => pending.get(topicLabel(topic)) ?? [],
    );
  const awaitsOwner = ({ after }: Change): boolean => {
    const owner = getRateOwner(after);
    return owner !== undefined && pending.has(topicLabel(owner));
  };
  const steps: Change[] = [];
  const secondSteps: Change[] = [];
  const visited = new Set<Change>();
  for (const first of creations.toSorted(
    (a, b) => Number(awaitsOwner(a)) - Number(awaitsOwner(b)),
  )) {
    if (visited.has(first)) continue;
    const stack = [first];
    for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
      visited.add(top);
      const targets = listTargets(top);
      const next = targets.find((each) => !visited.has(each) && !awaitsOwner(each));
      if (next !== undefined) {
        stack.push(top, next);
        continue;
      }
      const { deadLetterTo: _moved, copyDeadTo: _copied, ...fields } = top.after ?? {};
      steps.push(targets.length === 0 ? top : { ...top, after: fields });
      if (targets.length > 0) secondSteps.push({ ...top, before: { ...top, fields } });
      pending.delete(labelOf(top));
    }
  }
  return [...steps, ...secondSteps];
}
