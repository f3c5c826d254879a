import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { runLibraryHandlers } from '../support/library-handlers.ts';
import { RELEASE, describeUpgrade, provideBuild, removeBuilds } from '../support/releases.ts';

describeUpgrade('handlers that use popular libraries', () => {
  /** The directory of the latest release's build. */
  let earlier = '';

  beforeAll(async () => {
    earlier = await provideBuild(RELEASE.commit);
  });
  afterAll(removeBuilds);

  it('run once and complete, with the SDK of either release', async () => {
    const [current = {}, previous] = await runLibraryHandlers([THIS_RELEASE, earlier]);
    const names = Object.keys(current);
    const once = { state: 'completed', runs: 1, effects: 1 };
    expect(names.length).toBeGreaterThan(30);
    expect(current).toEqual(Object.fromEntries(names.map((name) => [name, [once, once]])));
    expect(previous).toEqual(current);
  });
});
