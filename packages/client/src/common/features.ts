/** Replaces `@rrmq/contract/features` in the SDK, which keeps the whole table out of the web build. */
import { FEATURES, type Feature } from './features.computed.ts';

export {
  FEATURES,
  type Feature,
  UNRECORDED_VERSION_MAX,
  settingFeatures,
} from './features.computed.ts';

/** Returns whether a cluster version has a feature. */
export const has = (version: number, feature: Feature): boolean => version >= FEATURES[feature];
