/**
 * The web build cannot save or restore backups. `fetch` cannot stream an upload over HTTP/1.1, and Web Crypto cannot
 * compute a checksum incrementally.
 */
import { type RrmqError, invalidCall } from '../common/error.ts';

const unsupported = (): RrmqError =>
  invalidCall(
    'invalid-parameter',
    'Backups are not available in browsers and edge runtimes. Use the SDK on Node.js, or run `rrmq backup`.',
  );

export class BackupClient {
  save(): never {
    throw unsupported();
  }

  restore(): Promise<never> {
    return Promise.reject(unsupported());
  }

  resume(): Promise<never> {
    return Promise.reject(unsupported());
  }
}

export class BackupVerifier {
  readonly header = undefined;

  push(): never {
    throw unsupported();
  }

  end(): never {
    throw unsupported();
  }
}
