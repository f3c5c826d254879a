/**
 * An operation fails after this long without progress, so a silent location shows within a minute.
 * Only the completion of an upload to S3 may take longer.
 */
export const STALL_MS = 30_000;

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedAtMs: number;
}

/** A directory or an S3 prefix that holds backups. Its own failures are `LocationError`s. */
export interface BackupLocation {
  /** Lists the complete files whose names start with `start`, without those in subfolders. */
  list(start: string): Promise<Pick<StoredFile, 'name'>[]>;
  /**
   * Stores a file, which appears only when it is complete and durable. `content` is not read until
   * the location has accepted the file.
   */
  write(name: string, content: AsyncIterable<Uint8Array>): Promise<void>;
  /** Starts to write a file, and then discards it. */
  checkWritable(name: string): Promise<void>;
  remove(name: string): Promise<void>;
  /** Deletes what the interrupted writes of the selected names have left behind. */
  removeUnfinished(isSelected: (name: string) => boolean): Promise<void>;
}

export interface LocationErrorOptions {
  readonly isTransient?: boolean;
  readonly code?: string;
}

/** A failure of a location. Its message consists of sentences, and contains no credentials. */
export class LocationError extends Error {
  override readonly name = 'LocationError';
  /** Whether the failure can pass without a change of the settings. */
  readonly isTransient: boolean;
  /** The error code with which an S3 store refused the request, such as `NoSuchKey`. */
  readonly code: string | undefined;

  constructor(message: string, { isTransient = false, code }: LocationErrorOptions = {}) {
    super(message);
    this.isTransient = isTransient;
    this.code = code;
  }
}
