import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type Socket, isIP, isIPv4 } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { REMOTE_HEADER } from '../wire/hop-headers.ts';
import { type ClientProcess, clientProcessOf } from './client-process.ts';

/** Headers that a browser adds to requests from a web page, which could belong to any site. */
const pageHeaders = ['origin', 'sec-fetch-site'];

/** Headers that proxies add. If one is present, the real client could be anywhere. */
const proxyHeaders = [
  'forwarded',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
  'via',
  REMOTE_HEADER.toLowerCase(),
];

/**
 * Where a request comes from.
 * - `local`: directly from a program on this machine.
 * - `remote`: from another machine.
 * - `indirect`: through a web page or a proxy.
 * - `hidden`: either `local` or `indirect`, but the node cannot tell which.
 */
type Origin = 'local' | 'remote' | 'indirect' | 'hidden';

/** Decides who may make admin requests without a token. It is stricter and slower than `isLocalRequest`. */
export class LocalClients {
  /**
   * The kind of process that sent each request. The key is the request rather than the connection, because a proxy
   * reuses one connection for many clients.
   */
  readonly #processes = new WeakMap<object, ClientProcess>();

  /**
   * Returns the origin of a request, or `undefined` if `inspect` must be called first. With `isPageTrusted`, a browser
   * is treated like any other program.
   */
  originOf(
    request: Pick<IncomingMessage, 'headers' | 'socket'>,
    isPageTrusted = false,
  ): Origin | undefined {
    const { headers, socket } = request;
    if (!isLocalConnection(socket)) return 'remote';
    const { host } = headers;
    const has = (name: string): boolean => headers[name] !== undefined;
    const isIndirect = proxyHeaders.some(has) || (!isPageTrusted && pageHeaders.some(has));
    if (isIndirect || (host !== undefined && !isOwnHostName(host))) return 'indirect';
    const client = this.#processes.get(request);
    if (client === undefined || client === 'hidden') return client;
    return client === 'program' || client === 'unknown' ? 'local' : 'indirect';
  }

  async inspect(request: Pick<IncomingMessage, 'socket'>): Promise<void> {
    this.#processes.set(request, await clientProcessOf(request.socket));
  }
}

/** Returns whether a request comes from this machine, and no proxy or node has reported another origin. */
export function isLocalRequest(request: IncomingMessage): boolean {
  const { headers, socket } = request;
  if (!isLocalConnection(socket)) return false;
  for (const name of proxyHeaders) if (headers[name] !== undefined) return false;
  return true;
}

/** A socket forgets its addresses when it closes, but its requests may be authorized again later. */
const localConnections = new WeakMap<Socket, boolean>();

/**
 * Returns whether a connection comes from this machine. That is the case if the connection uses the loopback interface
 * or has the same source and destination address.
 */
function isLocalConnection(socket: Socket): boolean {
  let isLocal = localConnections.get(socket);
  if (isLocal === undefined) {
    const { remoteAddress: address } = socket;
    isLocal = address !== undefined && (isLoopback(address) || address === socket.localAddress);
    localConnections.set(socket, isLocal);
  }
  return isLocal;
}

const unmap = (address: string): string => address.replace(/^::ffff:/i, '');

function isLoopback(address: string): boolean {
  if (address === '127.0.0.1' || address === '::1') return true;
  const ip = unmap(address);
  return isIPv4(ip) && ip.startsWith('127.');
}

/** Returns whether an IP address belongs to this machine. */
export function isOwnAddress(address: string): boolean {
  if (isLoopback(address)) return true;
  const ip = unmap(address).toLowerCase();
  try {
    return Object.values(networkInterfaces()).some((all) => all?.some((own) => own.address === ip));
  } catch {
    // A sandbox can forbid listing the interfaces.
    return false;
  }
}

/**
 * Returns whether a `Host` header is an IP address or a name configured on this machine. Other names are not trusted,
 * because anyone can point their own domain at this machine (DNS rebinding).
 */
export function isOwnHostName(host: string): boolean {
  const name = host.replace(/:\d+$/, '').replace(/\.$/, '').toLowerCase();
  const isAddress = name.startsWith('[') || isIP(name) !== 0;
  if (isAddress || name === 'localhost' || name.endsWith('.localhost')) return true;
  const own = hostname().toLowerCase();
  const [short = own] = own.split('.');
  return [own, short, `${short}.local`].includes(name) || namesOfHostsFile().includes(name);
}

/**
 * Returns the names in `/etc/hosts`. These names are trusted because only the machine's administrator can edit that
 * file.
 */
function namesOfHostsFile(): string[] {
  try {
    const lines = readFileSync('/etc/hosts', 'utf8').split('\n');
    return lines.flatMap((line) => line.replace(/#.*/, '').toLowerCase().split(/\s+/).slice(1));
  } catch {
    return [];
  }
}
