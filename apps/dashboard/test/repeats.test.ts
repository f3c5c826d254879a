import { describe, expect, it } from '@jest/globals';
import { type V1Endpoint, v1Endpoints } from '@rrmq/contract';
import { repeatRuleOf } from '@rrmq/contract/internal';
import { Attempts, Submissions, findRepeatRule } from '../src/repeats.ts';

const START = { monotonicMs: 0, wallMs: 0 };

describe('the attempts of a request', () => {
  it('follow the rule of its own endpoint', () => {
    for (const endpoint of Object.values<V1Endpoint>(v1Endpoints)) {
      if (endpoint.method === 'GET') continue;
      const path = endpoint.path.replace('/v1/', '').replaceAll(/:\w+/g, 'a%2Fb');
      expect([path, findRepeatRule(endpoint.method, path)]).toEqual([path, repeatRuleOf(endpoint)]);
    }
  });

  it.each([
    ['keyed', { monotonicMs: 1.5, wallMs: 1 }, '2'],
    ['keyed', { monotonicMs: 5, wallMs: 239_999 }, '239999'],
    ['keyed', { monotonicMs: 5, wallMs: 240_000 }, undefined],
    ['keyed', { monotonicMs: 240_000, wallMs: -1000 }, undefined],
    ['never', START, undefined],
  ] as const)('with the rule %s have at %j the age %s, or else end', (rule, now, age) => {
    const attempts = new Attempts(rule);
    const first = attempts.headersAt(START);
    expect(attempts.headersAt(now)).toEqual(first);
    attempts.notePossibleEffect(START);
    attempts.notePossibleEffect(now);
    expect(attempts.headersAt(now)).toEqual(age && { ...first, 'Idempotency-Age-Ms': age });
  });
});

describe('a form', () => {
  it('continues only the identical requests of its own failed submission, once each', async () => {
    const keys: (string | undefined)[] = [];
    const submit = (form: Submissions, ...identities: string[]) =>
      expect(
        form.run(() => {
          for (const identity of identities) {
            const attempts = Submissions.attemptsOf(identity, 'keyed');
            keys.push(attempts.headersAt(START)?.['Idempotency-Key']);
            attempts.notePossibleEffect(START);
          }
          return Promise.reject(new Error('The response was lost.'));
        }),
      ).rejects.toThrow('lost');
    const form = new Submissions();
    await submit(form, 'purge');
    await submit(form, 'other');
    await submit(form, 'purge', 'purge');
    await submit(new Submissions(), 'purge');
    expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 1, 0, 3, 4]);
  });
});
