import { type LevelWithSilent, type Logger, pino } from 'pino';
import { standardError, standardOutput } from './output.ts';

interface LogSettings {
  readonly logLevel: LevelWithSilent;
  readonly logFormat: 'json' | 'pretty' | 'journal';
}

/** Creates the logger, which writes to standard output. */
export function openLog({ logLevel, logFormat }: LogSettings, base: object): Logger {
  const format = { json: (line: string) => line, pretty: formatLine, journal: journalLine }[
    logFormat
  ];
  const write = (line: string): void => standardOutput.write(format(line));
  const formatters = { level: (label: string) => ({ level: label }) };
  const timestamp = pino.stdTimeFunctions.isoTime;
  const logger = pino({ level: logLevel, base, timestamp, formatters }, { write });
  standardOutput.onDropped = (count) => {
    const text = `Dropped ${count} log events because the output was not being read or the disk was full`;
    logger.warn({ event: 'events-dropped', count }, text);
  };
  return logger;
}

/** Logs a warning and also prints it to standard error, so that the warning is harder to miss. */
export function warnOperator(logger: Logger, fields: { event: string }, text: string): void {
  logger.warn(fields, text);
  standardError.write(`rrmq-node: WARNING: ${text}\n`);
}

/** Fields left out of the `key=value` list because they are printed separately or never change. */
const OMITTED_FIELDS = new Set(['level', 'time', 'msg', 'event', 'node', 'err']);

/** Formats a JSON log line for humans: `10:21:03.120 info  Became leader (term 2)`. */
export function formatLine(line: string): string {
  const fields = JSON.parse(line) as Fields;
  const time = String(fields['time']).slice('2026-01-01T'.length, -'Z'.length);
  return `${time} ${String(fields['level']).padEnd(5)} ${messageOf(fields)}`;
}

/** Syslog priorities (see `man 3 syslog`). */
const PRIORITIES: Readonly<Record<string, number>> = { fatal: 2, error: 3, warn: 4, info: 6 };
const DEBUG = 7;

/**
 * Formats a JSON log line for journald, which adds the timestamp and reads a priority prefix from each line (see `man 3
 * sd-daemon`).
 */
export function journalLine(line: string): string {
  const fields = JSON.parse(line) as Fields;
  const priority = PRIORITIES[String(fields['level'])] ?? DEBUG;
  return messageOf(fields).replaceAll(/.*\n/g, (each) => `<${priority}>${each}`);
}

type Fields = Readonly<Record<string, unknown>>;

function messageOf(fields: Fields): string {
  const details = Object.entries(fields)
    .filter(([key]) => !OMITTED_FIELDS.has(key))
    .map(([key, value]) => `${key}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
  const text = [String(fields['msg']), ...details].join(' ');
  return `${text}\n${stackOf(fields['err'])}`;
}

function stackOf(error: unknown): string {
  const hasStack = typeof error === 'object' && error !== null && 'stack' in error;
  return hasStack ? `${String(error.stack)}\n` : '';
}
