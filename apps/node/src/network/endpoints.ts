// Parses and formats the `host[:port[:peer-port]]` syntax used in settings.
import { isIPv6 } from 'node:net';
import type { NodeAddress } from '@rrmq/raft';
import * as z from 'zod';

/** Default client port. */
export const DEFAULT_PORT = 7_001;

/** The default peer port is the client port plus this offset. */
export const INTERNAL_PORT_OFFSET = 100;

/** A host with optional client and peer ports. */
export interface Endpoint {
  readonly ip: string;
  readonly port?: number;
  readonly internalPort?: number;
}

const ENDPOINT = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?(?::(\d{1,5}))?$/;

function parseEndpoint(text: string): Endpoint | undefined {
  if (isIPv6(text)) return { ip: text };
  const [, bracketed, name, ...written] = ENDPOINT.exec(text) ?? [];
  const ip = bracketed ?? name;
  if (ip === undefined || (bracketed !== undefined && !isIPv6(ip))) return undefined;
  const [port, internalPort] = written.map((each) => (each === undefined ? each : Number(each)));
  if (port === undefined) return { ip };
  const isPort = (each: number): boolean => each >= 1 && each <= 65_535;
  if (!isPort(port) || !isPort(internalPort ?? port + INTERNAL_PORT_OFFSET)) return undefined;
  return internalPort === undefined ? { ip, port } : { ip, port, internalPort };
}

export const endpointSchema = z.string().transform((text, context) => {
  const endpoint = parseEndpoint(text.toLowerCase());
  if (endpoint !== undefined) return endpoint;
  const message =
    'expected host[:port[:peer-port]], such as rrmq-1, [::1]:7001 or rrmq-1:7001:7101';
  context.issues.push({ code: 'custom', input: text, message });
  return z.NEVER;
});

/** Fills in omitted ports with their defaults. */
export function withDefaultPorts({ ip, port = DEFAULT_PORT, internalPort }: Endpoint): NodeAddress {
  return { ip, port, internalPort: internalPort ?? port + INTERNAL_PORT_OFFSET };
}

/** Returns whether `endpoint` matches `address`. An omitted port matches any port. */
export function matchesAddress(endpoint: Endpoint, address: NodeAddress): boolean {
  const { ip, port = address.port, internalPort = address.internalPort } = endpoint;
  return (
    ip === address.ip.toLowerCase() &&
    port === address.port &&
    internalPort === address.internalPort
  );
}

/** Returns the addresses to bind to. Uses `listen` if set, and the advertised `address` otherwise. */
export function listenAddresses(
  address: NodeAddress,
  listen: readonly Endpoint[] | undefined,
): NodeAddress[] {
  const hasOnePort = address.port === address.internalPort;
  return (listen ?? [address]).map(({ ip, port = address.port, internalPort }) => ({
    ip,
    port,
    internalPort: hasOnePort ? port : (internalPort ?? address.internalPort),
  }));
}

/** Formats an endpoint as `host[:port[:peer-port]]`. */
export function endpointText({ ip, port, internalPort }: Endpoint): string {
  const host = ip.includes(':') && port !== undefined ? `[${ip}]` : ip;
  return [host, port, internalPort].filter((part) => part !== undefined).join(':');
}

/** Returns whether `ip` is a wildcard address, such as `0.0.0.0` or `::`. */
export function isAnyAddress(ip: string): boolean {
  return /^[0.:]+$/.test(ip);
}
