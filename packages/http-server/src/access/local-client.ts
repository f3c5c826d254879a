import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type Socket, isIP, isIPv4 } from 'node:net';
import { hostname } from 'node:os';
import { type ClientProcess, clientProcessOf } from './client-process.ts';

/** What a browser adds for a page, which may be anybody's. */
const pageHeaders = ['origin', 'sec-fetch-site'];

/** What a proxy adds: then whoever asks may be anywhere. */
const proxyHeaders = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip', 'via'];

/**
 * Where a call comes from: a program on this machine that asks for itself, somebody elsewhere, or somebody through a web page or
 * a proxy. `hidden`: the first or the last of these.
 */
type Origin = 'local' | 'distant' | 'indirect' | 'hidden';

/** Tells operators on the node's own machine from everybody else, by what can be known without a token. */
export class LocalClients {
  /** By request: a proxy uses a connection for one caller after the other. */
  readonly #processes = new WeakMap<object, ClientProcess>();

  /** `undefined`: `look` must have looked first. `isPageTrusted`: a browser counts as any other program. */
  originOf(
    request: Pick<IncomingMessage, 'headers' | 'socket'>,
    isPageTrusted = false,
  ): Origin | undefined {
    const { headers, socket } = request;
    if (!isFromHere(socket)) return 'distant';
    const { host } = headers;
    const has = (name: string): boolean => headers[name] !== undefined;
    const isIndirect = proxyHeaders.some(has) || (!isPageTrusted && pageHeaders.some(has));
    if (isIndirect || (host !== undefined && !isOwnHostName(host))) return 'indirect';
    const client = this.#processes.get(request);
    if (client === undefined || client === 'hidden') return client;
    return client === 'program' || client === 'unknown' ? 'local' : 'indirect';
  }

  async look(request: Pick<IncomingMessage, 'socket'>): Promise<void> {
    this.#processes.set(request, await clientProcessOf(request.socket));
  }
}

/**
 * Whether a connection begins on this machine: over the loopback, or from the very address that was called, which no other
 * machine can have.
 */
function isFromHere({ remoteAddress = '', localAddress }: Socket): boolean {
  const ip = remoteAddress.replace(/^::ffff:/i, '');
  return (
    (isIPv4(ip) ? ip.startsWith('127.') : ip === '::1') ||
    (ip !== '' && remoteAddress === localAddress)
  );
}

/**
 * Whether a `Host` names this machine by an address, or by a name that was given here. Anybody can point a name of their
 * own at it, and serve a web page under that name.
 */
export function isOwnHostName(host: string): boolean {
  const name = host.replace(/:\d+$/, '').replace(/\.$/, '').toLowerCase();
  const isAddress = name.startsWith('[') || isIP(name) !== 0;
  if (isAddress || name === 'localhost' || name.endsWith('.localhost')) return true;
  const own = hostname().toLowerCase();
  const [short = own] = own.split('.');
  return [own, short, `${short}.local`].includes(name) || namesOfHostsFile().includes(name);
}

/** The names in `/etc/hosts`: whoever may write that file owns the machine. */
function namesOfHostsFile(): string[] {
  try {
    const lines = readFileSync('/etc/hosts', 'utf8').split('\n');
    return lines.flatMap((line) => line.replace(/#.*/, '').toLowerCase().split(/\s+/).slice(1));
  } catch {
    return [];
  }
}
