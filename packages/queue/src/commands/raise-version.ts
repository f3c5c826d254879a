import { FEATURES, has } from '@rrmq/contract/features';
import { u32Within } from '../bytes/layout.ts';
import { startCounting } from '../state/jobs/job-data.ts';
import { ensureSupported } from '../store/store-map.ts';
import { defineCommand } from './definition.ts';

/** Switches to the rules of a newer cluster version, starting with the next entry. The version never decreases. */
export interface RaiseVersion {
  readonly kind: 'raise-version';
  readonly version: number;
}

export const RAISE_VERSION = defineCommand<RaiseVersion>({
  kind: 'raise-version',
  number: 30,
  // This command introduces `recordedVersion`, so it cannot require that feature.
  feature: () => 'base',
  effect: 'shrinks',
  worksDuringRestore: true,
  fields: { version: u32Within(FEATURES.recordedVersion, Infinity) },
  apply(state, { version }) {
    ensureSupported(version, state.supportedVersion);
    const created = version > state.version;
    if (created) state.version = version;
    if (has(state, 'countedJobData'))
      state.counting ??= startCounting(state.at, state.flows.record);
    state.hash.add(state.version);
    return { ok: true, kind: 'changed', created };
  },
});
