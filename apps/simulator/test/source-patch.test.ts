import { describe, expect, it } from '@jest/globals';
import { applyPatch } from '../src/campaign/source-patch.ts';

const SOURCE = `// Characters of several bytes must not shift a position: ${'…🙂'.repeat(20)}
export function plain(a: string): void;
export function plain(a: unknown) { log('}'); hit(1); }
const arrow = () => hit(2);
interface Port { append(): void }
class Log {
  constructor() { hit(3); }
  append() { hit(4); }
  *#flush() { hit(5); }
  get size() { return hit(6); }
  readonly onEnd = () => hit(7);
}
function create() {
  return { append() { hit(8); }, close: () => hit(9), plain() { hit(10); }, get last() { return hit(11); } };
}
function empty() {}
`;

const PATCH = { file: 'log.ts', find: 'hit(', replace: 'bug(' };

describe('a patch', () => {
  it.each([
    ['plain', 1],
    ['arrow', 2],
    ['Log.constructor', 3],
    ['Log.append', 4],
    ['#flush', 5],
    ['size', 6],
    ['onEnd', 7],
    ['create.append', 8],
    ['close', 9],
    ['create.plain', 10],
    ['last', 11],
  ])('changes only the function %s', (within, call) => {
    expect(applyPatch(SOURCE, { ...PATCH, within })).toBe(
      SOURCE.replace(`hit(${call})`, `bug(${call})`),
    );
  });

  it.each([
    ['missing', 'log.ts has no function "missing".'],
    ['Port', 'log.ts has no function "Port".'],
    ['append', 'several functions "append": Log.append, create.append.'],
    ['create', 'in function "create" of log.ts, but appears 4 times.'],
    ['empty', 'appears 0 times.'],
  ])('is refused if it names %s', (within, error) => {
    expect(() => applyPatch(SOURCE, { ...PATCH, within })).toThrow(error);
  });

  it('must be unique in the file if it names no function', () => {
    expect(() => applyPatch(SOURCE, PATCH)).toThrow('in log.ts, but appears 11 times.');
    expect(applyPatch('hit(1);', PATCH)).toBe('bug(1);');
  });
});
