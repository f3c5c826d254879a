import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { basename, delimiter, extname, join } from 'node:path';
import { usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { isWindows } from '../../platform.ts';
import { warn } from '../../terminal/text.ts';

/** macOS reads this much of a `#!` line, and Linux half as much. */
const FIRST_LINE_BYTES_MAX = 512;

const CRLF_HINT = 'Convert its line endings from CRLF to LF, for example with `dos2unix`.';

/** Checks that the handler can start, so that a mistake is reported before any message is received. */
export function checkProgram(io: Io, program: string): void {
  const path = io.env['PATH'] ?? '';
  if (isWindows()) return checkWindowsProgram(program, path);
  const file = findProgram(program, path);
  if (file !== undefined) return checkInterpreter(io, program, readFirstLine(file));
  const hint = program.includes('/')
    ? 'Check the path, and make the file executable with `chmod +x`.'
    : 'Check that the handler is on your PATH. For a program in the current directory, prefix the name with "./".';
  throw usageFailure(`Handler "${program}" was not found or is not executable.`, hint);
}

function checkInterpreter(io: Io, program: string, line: string): void {
  if (line.startsWith('\uFEFF#!'))
    warn(io, `Handler "${program}" starts with a byte order mark, so its #! line is ignored.`);
  const missing = findMissingInterpreter(line, io.env['PATH']);
  if (missing !== undefined) {
    const what = `The first line of handler "${program}" names the interpreter ${JSON.stringify(missing)}, which was not found or is not executable.`;
    const hint = 'Install the interpreter, or correct the #! line.';
    throw usageFailure(what, missing.endsWith('\r') ? CRLF_HINT : hint);
  }
  // Some interpreters accept a carriage return after an option.
  if (line.startsWith('#!') && line.endsWith('\r'))
    warn(io, `The first line of handler "${program}" ends with a carriage return. ${CRLF_HINT}`);
}

/** Also checks the program that `env` would run, because `env` itself would start, and fail every job. */
function findMissingInterpreter(line: string, path: string | undefined): string | undefined {
  const [, interpreter, rest = ''] = /^#![ \t]*([^ \t]+)[ \t]*([^]*?)[ \t]*$/.exec(line) ?? [];
  if (interpreter === undefined || !isProgram(interpreter)) return interpreter;
  if (basename(interpreter) !== 'env' || path === undefined) return undefined;
  // Linux passes the rest of the line as one argument, which only `-S` splits.
  const [, split] = /^-S\s*(\S+)/.exec(rest) ?? [];
  const [name = ''] =
    split === undefined && process.platform !== 'linux' ? rest.split(/[ \t]/) : [split ?? rest];
  const isPlainName = /^[\w./][^=$'"\\]*$/.test(name);
  return isPlainName && findProgram(name, path) === undefined ? name : undefined;
}

/** Returns an empty line if the file is executable but not readable. */
function readFirstLine(file: string): string {
  const start = Buffer.alloc(FIRST_LINE_BYTES_MAX);
  let fd: number | undefined;
  try {
    fd = openSync(file, 'r');
    return start.toString('utf8', 0, readSync(fd, start)).split('\n', 1)[0] ?? '';
  } catch {
    return '';
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

function findProgram(program: string, path: string): string | undefined {
  const files = program.includes('/')
    ? [program]
    : path.split(delimiter).map((folder) => join(folder, program));
  return files.find(isProgram);
}

/** Checks a handler the way Windows finds it. Windows also searches the current directory and adds a file extension. */
function checkWindowsProgram(program: string, path: string): void {
  const folders = /[\\/:]/.test(program)
    ? ['']
    : ['', ...path.replaceAll('"', '').split(delimiter)];
  const isFoundAs = (extension: string): boolean =>
    folders.some((folder) => isProgram(join(folder, program + extension)));
  const isBatchFile = /^\.(?:bat|cmd)$/i.test(extname(program));
  if (!isBatchFile && ['', '.com', '.exe'].some(isFoundAs)) return;
  throw usageFailure(
    `Handler "${program}" was not found or is not executable.`,
    'Check the path. To run a .bat or .cmd file, put `cmd /c` before its name.',
  );
}

function isProgram(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}
