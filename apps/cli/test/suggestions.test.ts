import { describe, expect, it } from '@jest/globals';
import { rrmq } from './support/shell.ts';

describe('a typo', () => {
  it.each([
    ['statsu', "Unknown command 'statsu'. Did you mean status?"],
    ['topic shwo orders', "Unknown command 'shwo'. Did you mean show?"],
    ['topic purge orders --dryrun', "Unknown option '--dryrun'. Did you mean --dry-run?"],
    ['topic ls --ulr x', "Unknown option '--ulr'. Did you mean --url?"],
    ['obliterate', "Unknown command 'obliterate'."],
  ])('in `rrmq %s` gets the error "%s"', async (line, error) => {
    const { code, err } = await rrmq(line.split(' '));
    expect([code, err.split('\n')[0]]).toEqual([2, `error: ${error}`]);
  });
});
