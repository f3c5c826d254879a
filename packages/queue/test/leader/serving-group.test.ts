import { describe, expect, it, jest } from '@jest/globals';
import { createServingGroup } from '@rrmq/queue/internal';
import { type Group, type GroupStatus, type RoleName, logTime } from '@rrmq/raft';

const COMMAND = Buffer.from('command');

function wrap(version: number, role: RoleName = 'leader') {
  const status = { role, ready: true } as GroupStatus;
  const inner = {
    propose: jest.fn<Group<unknown>['propose']>(),
    read: jest.fn<Group<unknown>['read']>(),
    status: () => status,
    commitMs: 0,
    logTime: () => logTime(7),
    watchProgress: jest.fn<Group<unknown>['watchProgress']>(() => jest.fn()),
    catchUp: jest.fn(),
    keepCurrent: jest.fn(() => jest.fn()),
  } satisfies Required<Group<unknown>>;
  const queue = { version, servedVersionMin: 24 };
  const timers: (() => void)[] = [];
  const group = createServingGroup(inner, queue, {
    after(_, callback) {
      timers.push(callback);
      return () => undefined;
    },
  });
  return { group, inner, queue, done: jest.fn(), wait: () => timers.shift()?.() };
}

describe('a serving group', () => {
  it('passes calls through unchanged once the version is reached', () => {
    const { group, inner, queue, done } = wrap(23);
    expect(group.status()).toEqual({ role: 'leader', ready: false });
    expect(group.logTime()).toBeUndefined();
    queue.version = 24;
    group.propose(COMMAND, done, 'shrinks');
    group.read(done, 50);
    expect(inner.propose.mock.calls).toEqual([[COMMAND, done, 'shrinks']]);
    expect(inner.read.mock.calls).toEqual([[done, 50]]);
    expect(group.status()).toBe(inner.status());
    expect(group.logTime()).toBe(7);
  });

  it.each([23, 24])('forwards progress, pacing and the commit time at version %i', (version) => {
    const { group, inner, done } = wrap(version);
    expect(group.watchProgress(done)).toBe(inner.watchProgress.mock.results[0]?.value);
    expect(inner.watchProgress).toHaveBeenCalledWith(done);
    expect(group.keepCurrent()).toBe(inner.keepCurrent.mock.results[0]?.value);
    group.catchUp();
    expect(inner.catchUp).toHaveBeenCalledTimes(1);
    inner.commitMs = 800;
    expect(group.commitMs).toBe(800);
  });
});

describe('a group below the lowest served version', () => {
  const REFUSALS = [
    ['leader', 'unconfirmed'],
    ['follower', 'not-leader'],
  ] as const;

  it.each(REFUSALS)('refuses a proposal on a %s asynchronously as %s', (role, reason) => {
    const { group, inner, done, wait } = wrap(23, role);
    group.propose(COMMAND, done);
    expect(done).not.toHaveBeenCalled();
    wait();
    expect(done.mock.calls).toEqual([[{ kind: 'refused', reason }]]);
    expect(inner.propose).not.toHaveBeenCalled();
  });

  it.each(REFUSALS)('refuses a read on a %s as %s', (role, reason) => {
    const { group, inner, done } = wrap(23, role);
    group.read(done);
    inner.read.mock.calls[0]?.[0]({ kind: 'ready' });
    expect(done.mock.calls).toEqual([[{ kind: 'refused', reason }]]);
  });

  it.each([
    ['a read during which it reaches the version', 24, { kind: 'ready' }],
    ['the reason of a failed read', 23, { kind: 'refused', reason: 'stopping' }],
  ] as const)('passes on %s', (_, version, outcome) => {
    const { group, inner, queue, done } = wrap(23);
    group.read(done);
    queue.version = version;
    inner.read.mock.calls[0]?.[0](outcome);
    expect(done.mock.calls).toEqual([[outcome]]);
  });
});
