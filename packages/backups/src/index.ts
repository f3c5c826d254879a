export { type AutomaticBackup, formatBackupName, parseBackupName } from './backup-names.ts';
export { type BackupLocation, LocationError, STALL_MS, type StoredFile } from './location.ts';
export { openS3File, openS3Folder } from './open-s3.ts';
export type { S3Options } from './s3-settings.ts';
export { isS3Url, parseS3Url } from './s3-address.ts';
export { type ScratchReport, formatReport, parseReport } from './scratch-reports.ts';
