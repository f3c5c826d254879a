import { describe, expect, it } from '@jest/globals';
import { SimRandom } from '@rrmq/raft/testing';
import {
  DONE,
  LEASE_MS,
  TOPIC,
  ModelHistory,
  publish,
  publishKeyed,
  receive,
  settle,
  settledAs,
  tokenOf,
  tokensOf,
} from './support/model-history.ts';

describe('the lease monitor reports a violation when', () => {
  it('a message is leased again while its first lease is valid', () => {
    const history = new ModelHistory();
    history.call(publish('a'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    history.applyUnobserved(settle({ action: 'release', token }), 30);
    history.call(receive(), { from: 40 });
    expect(history.search().violation).toMatch(/message 1: no sequential order explains/);
  });

  it('an ack is accepted after the lease must have expired', () => {
    const history = new ModelHistory();
    history.call(publish('a', 'b'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    // This receive shows that the first lease has expired, even if it was postponed by its full duration.
    history.call(receive(), { from: 2 * LEASE_MS + 30 });
    history.record(settle({ action: 'ack', token }), DONE, { from: 2 * LEASE_MS + 40 });
    expect(history.search().violation).toMatch(/ack 1, delivery 1: ok/);
  });

  it('the next message with a key is delivered during the nack backoff of the previous one', () => {
    const history = new ModelHistory();
    history.call(publishKeyed('a', 'b'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    history.record(settle({ action: 'nack', token, delayMs: 3_000 }), DONE, { from: 30 });
    history.applyUnobserved(settle({ action: 'ack', token }), 31);
    history.call(receive(), { from: 40 });
    expect(history.search().violation).toMatch(/key k: no sequential order explains/);
  });

  it('the next message with a key overtakes a released message', () => {
    const history = new ModelHistory();
    history.call(publishKeyed('a', 'b'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    history.record(settle({ action: 'release', token }), DONE, { from: 30 });
    history.applyUnobserved(settle({ action: 'ack', token }), 31);
    history.call(receive(), { from: 40 });
    expect(history.search().violation).toMatch(/key k: no sequential order explains/);
  });

  it('an acked message is redelivered', () => {
    const history = new ModelHistory();
    history.call(publish('a'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    history.record(settle({ action: 'ack', token }), DONE, { from: 30 });
    history.call(receive(), { from: LEASE_MS + 40 });
    expect(history.search().violation).toMatch(/message 1: no sequential order explains/);
  });

  it('a delivered message was never published', () => {
    const history = new ModelHistory();
    history.applyUnobserved(publish('a'), 10);
    history.call(receive(), { from: 20 });
    expect(history.search().violation).toBe('message 1 in t was never published');
  });

  it('a message is delivered before it is published', () => {
    const history = new ModelHistory();
    history.applyUnobserved(publish('a'), 10);
    history.call(receive(), { from: 20 });
    history.record(publish('a'), undefined, { from: 30 });
    expect(history.search().violation).toMatch(/message 1: no sequential order explains/);
  });

  it('a lease is lost before it expires', () => {
    const history = new ModelHistory();
    history.call(publish('a', 'b'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    const lost = settledAs({ ok: false, code: 'lease-lost' });
    history.record(settle({ action: 'ack', token }), lost, { from: 30 });
    history.call(receive(), { from: 40 });
    expect(history.search().violation).toMatch(/ack 1, delivery 1: lease-lost/);
  });

  it('a release counts as a failure', () => {
    const history = new ModelHistory();
    history.call(publish('a'), { from: 10 });
    const token = tokenOf(history.call(receive(), { from: 20 }));
    history.record(settle({ action: 'release', token }), DONE, { from: 30 });
    history.applyUnobserved(settle({ action: 'nack', token, delayMs: 0 }), 31);
    history.call(receive(), { from: 40 });
    expect(history.search().violation).toMatch(/delivery 2, 1 failures/);
  });
});

describe('the lease monitor accepts', () => {
  it('either outcome of an ack whose response was lost', () => {
    for (const isApplied of [true, false]) {
      const history = new ModelHistory();
      history.call(publish('a'), { from: 10 });
      const token = tokenOf(history.call(receive(), { from: 20 }));
      const ack = settle({ action: 'ack', token });
      history.record(ack, undefined, { from: 30 });
      if (isApplied) history.applyUnobserved(ack, 31);
      history.call(receive(), { from: LEASE_MS + 40 });
      expect(history.search()).toMatchObject({ violation: undefined, searched: { unknown: 0 } });
    }
  });

  it('a delivery that no client observed', () => {
    const history = new ModelHistory();
    history.call(publish('a'), { from: 10 });
    history.record(receive(), undefined, { from: 20 });
    history.applyUnobserved(receive(), 30);
    history.call(receive(), { from: LEASE_MS + 40 });
    expect(history.search()).toMatchObject({ violation: undefined, searched: { unknown: 0 } });
  });

  it('overlapping requests in any valid order', () => {
    const history = new ModelHistory();
    history.call(receive(), { from: 5, to: 40, effectAt: 30 });
    history.call(publish('a'), { from: 6, to: 50, effectAt: 31 });
    history.call(receive(), { from: 7, to: 45, effectAt: 32 });
    expect(history.search()).toMatchObject({ violation: undefined, searched: { unknown: 0 } });
  });

  it('any history of the reference model, with lost responses and overlapping requests', () => {
    let windows = 0;
    for (let seed = 1; seed <= 60; seed += 1) {
      const { violation, searched } = randomCalls(new SimRandom(seed)).search();
      expect({ seed, violation, unknown: searched.unknown }).toEqual({ seed, unknown: 0 });
      windows += searched.windows;
    }
    expect(windows).toBeGreaterThan(1_000);
  });
});

const ACTIONS = ['ack', 'nack', 'release', 'reject', 'extend'] as const;

/** Generates random requests. One in five gets no response, and half of those are never applied. */
function randomCalls(random: SimRandom): ModelHistory {
  const history = new ModelHistory();
  let tokens: readonly Buffer[] = [];
  let at = 10;
  for (let number = 0; number < 60; number += 1) {
    at += random.between(1, 800);
    const command = randomCommand(random, number, tokens);
    const when = { from: at - random.between(1, 500), to: at + random.between(1, 500) };
    if (random.chance(0.2)) {
      history.record(command, undefined, when);
      if (random.chance(0.5)) history.applyUnobserved(command, at);
      continue;
    }
    const result = history.call(command, { ...when, effectAt: at });
    if (command.kind === 'receive') tokens = [...tokensOf(result), ...tokens].slice(0, 6);
  }
  return history;
}

function randomCommand(random: SimRandom, number: number, tokens: readonly Buffer[]) {
  const bodies = [`${number}`, `${number}+`];
  const [first, ...others] = tokens;
  if (random.chance(0.3)) return random.chance(0.5) ? publish(...bodies) : publishKeyed(...bodies);
  if (first === undefined || random.chance(0.45)) return receive(random.between(1, 3));
  if (random.chance(0.05)) return { kind: 'pop', topic: TOPIC } as const;
  const action = random.pick(['ack', ...ACTIONS] as const);
  return settle({ action, token: random.pick([first, ...others]) });
}
