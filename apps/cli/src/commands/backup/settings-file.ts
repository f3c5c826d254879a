// Reads the server's settings file with the syntax of `EnvironmentFile=` in `man systemd.exec`.
// The parsers for `.env` files differ from it in comments, quotes and backslashes. A line with
// `export` is for a shell, Docker Compose or `node --env-file`, which all allow a comment after it.
import type { Io } from '../../io.ts';
import { readOptionText } from '../../session.ts';

export const LOCATION_VARIABLE = 'RRMQ_BACKUP_TO';

/** A comment, or a name with an optional `=`. A line without `=` is ignored. */
const LINE_START = /[ \t\r\n]*(?:[#;][^\r\n]*|([^ \t\r\n][^=\r\n]*)(=)?)/y;

/** A quoted part of a value. A missing closing quote extends it to the end of the file. */
const QUOTED = /[ \t]*(?:'([^']*)'?|"((?:[^"\\]|\\[^]?)*)"?)/y;

/** The rest of a value, in which quotes are ordinary characters. */
const UNQUOTED = /[ \t]*((?:[^\\\r\n]|\\[^]?)*)/y;

const EXPORT = /^export[ \t]+/;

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
    const [spaced = '', unquoted = ''] = take(UNQUOTED) ?? [];
    const rest = EXPORT.test(name) ? spaced.replace(/[ \t]#[^]*/, '').trimStart() : unquoted;
    variables.set(name.replace(EXPORT, '').replace(/[ \t]+$/, ''), value + decodeUnquoted(rest));
  }
  return variables;
}

const decodeDoubleQuoted = (text: string): string => text.replaceAll(/\\(?:(["\\`$])|\n|$)/g, '$1');

/** Removes the escapes, and any trailing whitespace that is not escaped. */
const decodeUnquoted = (text: string): string =>
  text.replaceAll(/\\(?:[\r\n]|([^])|$)|[ \t]+$/g, '$1');

/** The variables that choose whose credentials the AWS SDK uses. */
const IDENTITY =
  /^AWS_(?:ACCESS_KEY_ID|PROFILE|WEB_IDENTITY_TOKEN_FILE|CONTAINER_CREDENTIALS_\w+)$/;

/** The variables that describe this machine instead of an account. */
const LOCAL = /^AWS_(?:CONFIG_FILE|SHARED_CREDENTIALS_FILE|EC2_METADATA_\w+)$/;

/**
 * Returns `io` with the backup location and the `AWS_` variables of a settings file. Those variables
 * also go into `process.env`, where the AWS SDK looks for profiles and roles.
 */
export function withSettingsFile(io: Io, file: string | undefined): Io {
  if (file === undefined) return io;
  const settings = [...parseSettings(readOptionText(file, '--settings-file'))];
  const aws = Object.fromEntries(settings.filter(([name]) => name.startsWith('AWS_')));
  // The session token or the endpoint of the user's own account would not fit the server's.
  const hasIdentity = Object.entries(aws).some(
    ([name, value]) => IDENTITY.test(name) && value !== '',
  );
  const env = {
    ...io.env,
    ...Object.fromEntries(settings.filter(([name]) => name === LOCATION_VARIABLE)),
  };
  for (const variables of [env, process.env]) {
    for (const name of hasIdentity ? Object.keys(variables) : [])
      if (name.startsWith('AWS_') && !LOCAL.test(name)) Reflect.deleteProperty(variables, name);
    Object.assign(variables, aws);
  }
  return { ...io, env };
}
