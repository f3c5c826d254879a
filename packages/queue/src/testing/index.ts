// Internal: only other RRMQ packages use these names, and they may change.

export { /** @internal */ INITIAL_BUDGET, /** @internal */ RESULT_BYTES_MAX } from '../limits.ts';
export { /** @internal */ commandOf } from './decoded-command.ts';
export { /** @internal */ listFlows, /** @internal */ listOutput } from './flows-view.ts';
export { /** @internal */ withoutLocalFields } from './local-fields.ts';
export {
  /** @internal */ type Recording,
  /** @internal */ differencesFrom,
} from './recorded-logs.ts';
export { /** @internal */ ReferenceModel } from './reference-model.ts';
