// Cuts the power of a virtual machine that runs the packaged server on Linux and ext4.
// See docs/internals/testing.md#power-cuts.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { CachedDisk } from './support/cached-disk.ts';
import { CUTS } from './support/cuts.ts';
import {
  type GuestImage,
  buildGuestImage,
  listMissingRequirements,
} from './support/guest-image.ts';
import { Guest } from './support/guest.ts';
import { Ledger } from './support/ledger.ts';

const missing = listMissingRequirements();
if (missing.length > 0 && process.env['RRMQ_TEST_POWER'] === '1')
  throw new Error(`The power cuts need ${missing.join(', ')}. Run ".ci/run power" as root.`);

/** Every step has a shorter timeout, whose error includes the guest's output. */
const TEST_MS_MAX = 3_600_000;

/** Each boot confirms this many jobs, and at least one ack, before its power can fail. */
const JOBS_MIN = 100;

const NO_FAULTS = { lost: [], revived: [], duplicated: [], damaged: [] };

async function waitForConfirmations(guest: Guest, ledger: Ledger): Promise<void> {
  const firstJob = ledger.nextNumber;
  const earlierAcks = ledger.count('acked');
  await guest.until(
    'jobs and acks are confirmed',
    () => ledger.count('confirmed', firstJob) >= JOBS_MIN && ledger.count('acked') > earlierAcks,
  );
}

(missing.length === 0 ? describe : describe.skip)('power cuts under load', () => {
  let folder: TempFolder;
  let image: GuestImage;

  beforeAll(async () => {
    folder = new TempFolder();
    image = await buildGuestImage(folder);
  });

  afterAll(() => folder[Symbol.dispose]());

  it(
    'lose no confirmed job or ack during writes of the log, the state file and a new log file',
    async () => {
      using disk = new CachedDisk();
      const ledger = new Ledger();
      // Each boot checks one cut and ends with the next, because booting is slow.
      let guest = await Guest.boot(image, disk);
      try {
        await ledger.createTopics(guest.url);
        for (const { moment, needsLargeJobs, plan } of CUTS) {
          const running = guest;
          const { condition, prove } = plan(running.found, ledger);
          await ledger.runLoad(running.url, async (addLargeJobs) => {
            await waitForConfirmations(running, ledger);
            disk.stopWhen(condition);
            if (needsLargeJobs) addLargeJobs();
            await running.until(`the power fails ${moment}`, () => disk.isStopped);
            await running.cutPower();
          });
          guest = await Guest.boot(image, disk);
          expect({ moment, ...(await ledger.audit(guest.url)) }).toEqual({ moment, ...NO_FAULTS });
          prove(guest.found);
        }
      } finally {
        await guest.cutPower();
      }
    },
    TEST_MS_MAX,
  );

  it(
    'lose confirmed jobs if the server does not sync, which shows that the test can fail',
    async () => {
      using disk = new CachedDisk();
      const ledger = new Ledger();
      await using guest = await Guest.boot(image, disk, { syncs: false });
      await ledger.createTopics(guest.url);
      // Otherwise, the cut would also lose the topics, and the audit could not run.
      await guest.sync();
      await ledger.runLoad(guest.url, async () => {
        await waitForConfirmations(guest, ledger);
        await guest.cutPower();
      });
      await using rebooted = await Guest.boot(image, disk);
      const { lost } = await ledger.audit(rebooted.url);
      expect(lost.length).toBeGreaterThan(0);
    },
    TEST_MS_MAX,
  );
});
