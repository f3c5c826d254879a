/** What the name of an automatic backup records. */
export interface AutomaticBackup {
  /** When the backup started, in Unix milliseconds. */
  readonly atMs: number;
  /** The cluster's founding ID and epoch. A replacement or a recovery has another history. */
  readonly history: string;
  /** Counts the backups of a history, so that their order does not depend on a clock. */
  readonly number: number;
}

const NAME =
  /^rrmq-(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3}Z)-([\da-z]+-\d+)-(\d{1,15})\.backup$/;

/** Returns a name without colons, which Windows and SMB shares do not allow. */
export const formatBackupName = ({ atMs, history, number }: AutomaticBackup): string =>
  `rrmq-${new Date(atMs).toISOString().replaceAll(':', '-')}-${history}-${number}.backup`;

/** Returns `undefined` for any file that the server did not name. */
export function parseBackupName(name: string): AutomaticBackup | undefined {
  const [, dayAndHour, minute, second, history, number] = NAME.exec(name) ?? [];
  const atMs = Date.parse(`${dayAndHour}:${minute}:${second}`);
  if (history === undefined || Number.isNaN(atMs)) return undefined;
  return { atMs, history, number: Number(number) };
}
