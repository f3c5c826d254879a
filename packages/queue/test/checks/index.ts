// The simulator and the tests of other packages import this file as `@rrmq/queue/testing`. That
// entry point exists only in the repository.

export { INITIAL_BUDGET, RESULT_BYTES_MAX } from '../../src/limits.ts';
export { listFlows, listOutput } from '../model/flows-view.ts';
export { ReferenceModel } from '../model/reference-model.ts';
export { commandOf } from './decoded-command.ts';
export { findViolations } from './invariants.ts';
export { withoutLocalFields } from './local-fields.ts';
export { type Recording, differencesFrom } from './recorded-logs.ts';
