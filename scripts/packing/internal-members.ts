// Finds the member names that the SDK's web build can shorten, which a minifier cannot know by itself.
import { readFileSync, readdirSync } from 'node:fs';
import { join, sep } from 'node:path';

/** The folders in which no file is public, unless `index.ts` exports from it. */
const INTERNAL = /^(?:consuming|handlers|output|publishing|steps|transport|waiting)\//;

/** Matches the name in the declaration of a member of a class or an interface. */
const DECLARATION = /(?<=^ {2}(?:async |get |static )?|readonly )[a-z]\w+(?=\??[(:;< ])/gm;
/** Matches a key of the table `OPTIONS`. A single word is left alone, because other objects may have it. */
const OPTION_RULES = /(?<=^ {2})[a-z]+[A-Z]\w*(?=: \{)/gm;
const COMMENT = /^\s*(?:\/\/|\/?\*).*$/gm;
/** Matches a line that is one string with a space, as the description of a field is. Its words name no member. */
const PROSE = /^\s*(?:\w+: )?'[^'\n]* [^'\n]*',?$/gm;
const WORD = /\w+/g;
const WORD_WITHOUT_DOT = /(?<![\w.])\w+/g;
/** Matches a type that selects members, whose quoted names do not exist at run time. */
const MEMBER_LIST = /\b(?:Pick|Omit)<(?:[^<>]|<[^<>]*>)*>|\b[A-Z][a-z]\w*(?:<\w+>)?\['\w+'\]/g;
const QUOTED_WORD = /(?<=['"`])\w+(?=['"`])/g;

function readSources(folder: string): [path: string, code: string][] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => [
      path.replaceAll(sep, '/'),
      readFileSync(join(folder, path), 'utf8').replaceAll(COMMENT, ''),
    ]);
}

/** Returns the globals and their members, such as `findLast` and `byteLength`. */
const listBuiltIns = (): string[] =>
  Object.getOwnPropertyNames(globalThis).flatMap((name) => {
    // Reading a global such as `localStorage` can print a warning.
    if (!/^[A-Z]/.test(name)) return [name];
    const names = [name];
    const value: unknown = Reflect.get(globalThis, name);
    for (const owner of [value, Reflect.get(Object(value), 'prototype')])
      for (let next: unknown = Object(owner); next !== null; next = Object.getPrototypeOf(next))
        names.push(...Object.getOwnPropertyNames(next));
    return names;
  });

/**
 * Returns a pattern for the members that only internal files declare. A name is kept if a public
 * file declares it, or if the runtime, a string or `peerFolders` have it. Those folders hold the
 * code that exchanges objects with the SDK.
 */
export function findInternalMembers(sdkFolder: string, peerFolders: readonly string[]): RegExp {
  const index = readFileSync(join(sdkFolder, 'index.ts'), 'utf8');
  const declared = new Set<string>();
  const kept = new Set(listBuiltIns());
  const keep = (code: string, pattern: RegExp): void => {
    for (const [word] of code.matchAll(pattern)) kept.add(word);
  };
  for (const [, code] of peerFolders.flatMap(readSources))
    keep(
      code.replaceAll(PROSE, (line) => line.slice(0, line.indexOf("'"))),
      WORD,
    );
  for (const [path, code] of readSources(sdkFolder)) {
    keep(code.replaceAll(MEMBER_LIST, ''), QUOTED_WORD);
    if (path === 'common/option-names.ts') {
      for (const [name] of code.matchAll(OPTION_RULES)) declared.add(name);
      keep(code.replaceAll(OPTION_RULES, ''), WORD_WITHOUT_DOT);
      continue;
    }
    // A registered symbol leads to objects that other packages or other copies of the SDK use.
    if (!INTERNAL.test(path) || code.includes('Symbol.for(')) keep(code, WORD_WITHOUT_DOT);
    else if (index.includes(`/${path}`)) keep(code, DECLARATION);
    else for (const [name] of code.matchAll(DECLARATION)) declared.add(name);
  }
  return new RegExp(`^(?:${[...declared].filter((name) => !kept.has(name)).join('|')})$`);
}
