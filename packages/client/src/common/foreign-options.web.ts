// The web build has no room for the option names of other queues. Its errors list the valid options instead.
import type { Unsupported } from './foreign-options.ts';

const NO_ADVICE: Unsupported = ['', ''];

export const ALIASES = {};
export const ADVICE = [];
export const FOREIGN_JOB_OPTIONS = [];
export const FOREIGN_CONSUMER_OPTIONS = [];
export const withAliases = (names: string): string => names;
export {
  NO_ADVICE as DEFAULT_JOB_OPTIONS,
  NO_ADVICE as PREFIX,
  NO_ADVICE as REQUEUE,
  NO_ADVICE as SELECTION,
  NO_ADVICE as TZ,
};
