import Module from 'node:module';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Yarn adds this function to `node:module` under Plug'n'Play. */
interface PnpModule {
  findPnpApi?(file: string): { resolveRequest(request: 'pnpapi', issuer: null): string } | null;
}

/**
 * Returns the flags with which a process or thread can load this package from Yarn's archives. They are
 * needed only if Plug'n'Play was not loaded by `NODE_OPTIONS`, which is inherited.
 */
export function listPnpFlags(): string[] {
  const api = (Module as PnpModule).findPnpApi?.(fileURLToPath(import.meta.url));
  const file = api?.resolveRequest('pnpapi', null);
  if (file === undefined || process.env['NODE_OPTIONS']?.includes(basename(file))) return [];
  return ['--require', file];
}
