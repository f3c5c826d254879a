import { useState } from 'preact/hooks';
import { request } from '../api.ts';
import { DownloadDialog, chunksOf } from './download.tsx';
import type { DialogProps } from './forms.tsx';

/** Response timeout for a backup. The timeout is long because the node first flushes its state to disk. */
const BACKUP_TIMEOUT_MS = 60_000;

export function BackupDialog({ onClose }: DialogProps) {
  const [name] = useState(
    `rrmq-${new Date().toISOString().slice(0, 19).replaceAll(':', '')}Z.backup`,
  );
  return <DownloadDialog name={name} load={loadBackup} onClose={onClose} />;
}

async function* loadBackup(signal: AbortSignal) {
  yield* chunksOf(await request('backup', { signal, timeoutMs: BACKUP_TIMEOUT_MS }));
}
