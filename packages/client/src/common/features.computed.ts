/** The part of the contract's feature table that the SDK reads. Most features concern only nodes. */
import { listSettingFeatures } from '@rrmq/contract';
import * as contract from '@rrmq/contract/features';

const NAMED_FEATURES = [
  'base',
  'jobs',
  'retryControl',
  'flows',
  'freeDedupId',
  'scheduleOverlap',
  'moveTasks',
  'tags',
  'typedAttributes',
  'sameKeyReceives',
  'zeroLeases',
  'etags',
  'pausedRestores',
  'jobIndex',
  'durableSteps',
  'flowIdentity',
  'cancelPreviews',
  'stepProtocol',
  'stepReruns',
  'uniqueJobs',
  'crashLimits',
  'deadCopies',
  'leasedChanges',
  'jobOutput',
  'repeatedSignals',
  'largeResults',
  'droppedResults',
  'stepRanks',
  'closedWaits',
] as const satisfies readonly contract.Feature[];

/** A feature that the SDK's code may name. `FEATURES` also has the features of all topic settings. */
export type Feature = (typeof NAMED_FEATURES)[number];

type SettingFeature = readonly [path: string, feature: Feature, value?: string];

export const settingFeatures = listSettingFeatures() as readonly SettingFeature[];

const used = new Set<string>([...NAMED_FEATURES, ...settingFeatures.map(([, feature]) => feature)]);

/** The cluster version that introduced each feature. */
export const FEATURES = Object.fromEntries(
  Object.entries(contract.FEATURES).filter(([name]) => used.has(name)),
) as Readonly<Record<Feature, number>>;

export const UNRECORDED_VERSION_MAX: number = contract.UNRECORDED_VERSION_MAX;
