// Reads the server's settings file with the syntax of `EnvironmentFile=` in `man systemd.exec`.
// The parsers for `.env` files differ from it in comments, quotes and backslashes.
import type { Io } from '../../io.ts';
import { readOptionText } from '../../session.ts';

export const LOCATION_VARIABLE = 'RRMQ_BACKUP_TO';

/** A comment, or a name with an optional `=`. A line without `=` is ignored. */
const LINE_START = /[ \t\r\n]*(?:[#;][^\r\n]*|([^ \t\r\n][^=\r\n]*)(=)?)/y;

/** A quoted part of a value. A missing closing quote extends it to the end of the file. */
const QUOTED = /[ \t]*(?:'([^']*)'?|"((?:[^"\\]|\\[^]?)*)"?)/y;

/** The rest of a value, in which quotes are ordinary characters. */
const UNQUOTED = /[ \t]*((?:[^\\\r\n]|\\[^]?)*)/y;

/** Returns the variables that a file assigns. A later assignment replaces an earlier one. */
export function parseSettings(text: string): Map<string, string> {
  const variables = new Map<string, string>();
  let position = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = position;
    const match = pattern.exec(text);
    if (match !== null) position = pattern.lastIndex;
    return match;
  };
  for (let start = take(LINE_START); start !== null; start = take(LINE_START)) {
    const [, name, equals] = start;
    if (name === undefined || equals === undefined) continue;
    let value = '';
    for (let part = take(QUOTED); part !== null; part = take(QUOTED))
      value += part[1] ?? decodeDoubleQuoted(part[2] ?? '');
    variables.set(name.replace(/[ \t]+$/, ''), value + decodeUnquoted(take(UNQUOTED)?.[1] ?? ''));
  }
  return variables;
}

const decodeDoubleQuoted = (text: string): string => text.replaceAll(/\\(?:(["\\`$])|\n|$)/g, '$1');

/** Removes the escapes, and any trailing whitespace that is not escaped. */
const decodeUnquoted = (text: string): string =>
  text.replaceAll(/\\(?:[\r\n]|([^])|$)|[ \t]+$/g, '$1');

/** Returns `io` with the backup location and the `AWS_` variables of a settings file. */
export function withSettingsFile(io: Io, file: string | undefined): Io {
  if (file === undefined) return io;
  const settings = parseSettings(readOptionText(file, '--settings-file'));
  const taken = [...settings].filter(([name]) => name === LOCATION_VARIABLE || isAwsVariable(name));
  // The session token or the endpoint of the user's own account would not fit the server's key.
  const hasKey = settings.has('AWS_ACCESS_KEY_ID');
  const kept = Object.entries(io.env).filter(([name]) => !(hasKey && isAwsVariable(name)));
  return { ...io, env: Object.fromEntries([...kept, ...taken]) };
}

const isAwsVariable = (name: string): boolean => name.startsWith('AWS_');
