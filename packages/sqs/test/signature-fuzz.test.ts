import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { isSignedWith } from '../src/auth/authenticate.ts';
import { parseTarget } from '../src/auth/canonical-request.ts';
import { checkTime, claimedRegion, parseSignature } from '../src/auth/signature.ts';
import { AwsError } from '../src/errors.ts';
import { type Signed, sign } from './support/signer.ts';

const seed = Number(process.env['RRMQ_FUZZ_SEED'] ?? 1);
const numRuns = Number(process.env['RRMQ_FUZZ_RUNS'] ?? 1000);

const CREDENTIALS = { accessKeyId: '3f9a1c0b77de', secretAccessKey: 'secret' };
const KEY = { secret: CREDENTIALS.secretAccessKey };
const signingDate = new Date('2026-03-01T12:00:00Z');

/** Returns `accepted`, or the code of the AWS error. Any other exception fails the test. */
function outcomeOf({ method, target, headers, body }: Signed): string {
  try {
    claimedRegion(headers['authorization'], target);
    const { path, query } = parseTarget(target);
    const signature = parseSignature(headers, query);
    checkTime(signature, signingDate.getTime());
    if (signature.accessKeyId !== CREDENTIALS.accessKeyId) return 'InvalidClientTokenId';
    const request = { method, rawHeaders: Object.entries(headers).flat() };
    const isValid = isSignedWith(KEY, signature, { request, path, query, body: Buffer.from(body) });
    return isValid ? 'accepted' : 'SignatureDoesNotMatch';
  } catch (error) {
    if (error instanceof AwsError && error.isSenderFault) return error.code;
    throw error;
  }
}

const text = fc.string({ unit: 'grapheme', maxLength: 8 });
const name = fc.stringMatching(/^[a-c.1 !~*-]{1,4}$/);

const anyRequest = fc.record({
  method: fc.constantFrom('GET', 'POST'),
  path: fc.stringMatching(/^(\/([a-c:!~]|%20){0,3}){1,4}$/),
  query: fc.dictionary(name, text, { maxKeys: 4 }),
  headers: fc.record({
    host: fc.constant('localhost:7001'),
    'x-custom': fc.stringMatching(/^[!-~][ -~]{0,8} {0,3}[!-~]$/),
  }),
  body: text,
});
const anyStyle = fc.constantFrom({ signingDate }, { signingDate, expiresIn: 60 });

/** Replaces a few characters with text that is likely to confuse a parser. */
const anyEdit = fc
  .tuple(
    fc.nat(),
    fc.nat(12),
    fc.oneof(
      fc.constantFrom('', '/', ';', ',', '=', '&', '%', '%2F', ' ', '\u00FF', '9'.repeat(400)),
      fc.constantFrom('__proto__', ';constructor', 'Credential=', '&X-Amz-Expires=-1&'),
      fc.string({ maxLength: 4 }),
    ),
  )
  .map(([at, removed, inserted]) => (original: string) => {
    const start = at % (original.length + 1);
    return original.slice(0, start) + inserted + original.slice(start + removed);
  });

/** Returns the parts of a request that decide what an action does. */
function meaningOf({ target, body }: Signed): unknown {
  const { path, query } = parseTarget(target);
  const fields = query.filter(([each]) => each !== 'X-Amz-Signature');
  return [posix.normalize(path), fields.map((each) => JSON.stringify(each)).toSorted(), body];
}

describe(`the signature parser (RRMQ_FUZZ_SEED=${seed})`, () => {
  it('accepts every request that the AWS signer signs', async () => {
    const property = fc.asyncProperty(anyRequest, anyStyle, async (request, style) => {
      expect(outcomeOf(await sign(CREDENTIALS, request, style))).toBe('accepted');
    });
    await fc.assert(property, { seed, numRuns: numRuns / 4 });
  });

  it('rejects a damaged request with an AWS error, unless the request means the same', async () => {
    const outcomes = new Set<string>();
    const anyPart = fc.constantFrom('target', 'body', 'authorization', 'x-amz-date', 'date');
    const property = fc.asyncProperty(
      anyRequest,
      anyStyle,
      anyPart,
      anyEdit,
      async (request, style, part, edit) => {
        const signed = await sign(CREDENTIALS, request, style);
        const { 'x-amz-date': date = '', ...undated } = signed.headers;
        const headers = part === 'date' ? undated : signed.headers;
        const damaged =
          part === 'target' || part === 'body'
            ? { ...signed, [part]: edit(signed[part]) }
            : { ...signed, headers: { ...headers, [part]: edit(headers[part] ?? date) } };
        const outcome = outcomeOf(damaged);
        outcomes.add(outcome);
        return outcome !== 'accepted' || isDeepStrictEqual(meaningOf(damaged), meaningOf(signed));
      },
    );
    await fc.assert(property, { seed, numRuns });
    expect([...outcomes]).toEqual(
      expect.arrayContaining([
        'IncompleteSignature',
        'SignatureDoesNotMatch',
        'MalformedQueryString',
      ]),
    );
  });
});
