import { describe, expect, it } from '@jest/globals';
import { type QueueRefusal, type QueueResult, refused } from '../src/results/result.ts';
import { RunningHash, hashLease, hashResult, hashTermStart } from '../src/results/state-hash.ts';
import { goldenResults } from './support/golden-results.ts';

const ENTRY = 7;

function hashOf(result: QueueResult): number {
  const hash = new RunningHash();
  hashResult(hash, ENTRY, result);
  return hash.value;
}

/** Nodes of different releases compare these hashes, so add rows but never change one. */
const refusals: Readonly<Record<QueueRefusal, number>> = {
  'malformed-command': 4825674408473619,
  'topic-exists': 7753100993103432,
  'unknown-topic': 8437904098054304,
  'no-message': 2187002753077977,
  'producer-gap': 6896451957455605,
  'stale-producer': 889311492922457,
  restoring: 1211520560936058,
  'not-empty': 4062990667901363,
  'no-restore': 602213779816535,
  'restore-incomplete': 3444277893702159,
  'backup-rejected': 4176372878645710,
  'version-mismatch': 7025433499594914,
  paused: 3195070382180409,
  'topic-full': 6095322717223842,
  'message-too-large': 6366825406096800,
  'unknown-target': 407367665276240,
  'in-progress': 723707222107263,
  'key-reused': 2470735060372457,
  'step-reused': 2496194973018901,
  'no-redrive': 8512115364776079,
  'token-exists': 2166681205163316,
  'unknown-token': 1270850405092936,
  'too-many-tokens': 3207702905200609,
  'unknown-message': 3986285399120686,
  'not-waiting': 5576267775677572,
  'unknown-source': 3381836189974407,
  'unknown-subscription': 6296128766729911,
  'subscription-loop': 4986688362608917,
  'too-many-subscriptions': 7430200983432270,
  'unknown-schedule': 6440065413301341,
  'too-many-schedules': 6973167998625577,
  'too-many-copies': 6949988693706472,
  'unknown-flow': 402570111810780,
  'no-move': 621253325154526,
  'dependents-pending': 5819699678054794,
  'lease-lost': 7371507751870637,
  cancelled: 8146043003186979,
  'step-conflict': 3070669919522008,
  'too-many-steps': 2994958844243824,
  'signal-too-late': 4809735505302886,
  'unknown-step': 5475664656728945,
  'results-too-large': 3970398237885614,
  'keyed-backlog': 3599324073531427,
  'too-many-paused-keys': 6140931873044592,
  'duplicate-of-dead-letter': 8863893508699070,
  'invalid-rate-owner': 6931586053951769,
  'rate-in-use': 2052901011352326,
};

const others: [QueueResult & { ok: true }, number][] = [
  [{ ok: true, kind: 'restore-begun' }, 640518024060274],
  [{ ok: true, kind: 'restore-chunk-taken', next: 3 }, 5531253350547126],
  [{ ok: true, kind: 'restored', topics: 2, messages: 5 }, 1094171776293968],
  [{ ok: true, kind: 'token-created', tokens: 3 }, 5795992088263276],
  [{ ok: true, kind: 'token-deleted', tokens: 2 }, 8474087674443923],
  [{ ok: true, kind: 'tokens-required', tokens: 2 }, 2400940807107271],
];

describe('the result hash', () => {
  it.each(goldenResults)('of %s is unchanged', (_, _hex, hash, result) => {
    expect(hashOf(result)).toBe(hash);
  });

  it.each(others)('of $kind is unchanged', (result, hash) => {
    expect(hashOf(result)).toBe(hash);
  });

  it.each(Object.entries(refusals))('of %s is unchanged', (code, hash) => {
    expect(hashOf(refused(code as QueueRefusal))).toBe(hash);
  });

  it('of a term start is unchanged', () => {
    const hash = new RunningHash();
    hashTermStart(hash, ENTRY, 0x1_0000_0009);
    expect(hash.value).toBe(3781261532572230);
  });

  it('depends on the leased message, its delivery count, its failures and its deadline', () => {
    const leased = { sequence: 1, bytes: 1, deliveries: 1, failures: 0, deadline: 5000 };
    const hashes = [leased, ...Object.keys(leased).map((name) => ({ ...leased, [name]: 9 }))].map(
      ({ sequence, bytes, deliveries, failures, deadline }) => {
        const hash = new RunningHash();
        const history = { deliveries, failures, events: [] };
        hashLease(hash, sequence, bytes, { history, deadline });
        return hash.value;
      },
    );
    expect(new Set(hashes).size).toBe(6);
  });

  it('depends on the expiry time of an extended lease', () => {
    const settled = (leaseExpiresAt: number) =>
      hashOf({
        ok: true,
        kind: 'settled',
        topicNumber: 1,
        settled: [{ ok: true, already: false, leaseExpiresAt }],
      });
    expect(settled(5000)).not.toBe(settled(5001));
  });
});
