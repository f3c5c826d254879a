import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { type Socket, connect, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { run } from './commands.ts';

/** This process's address on the bridge, where the DNS server listens. */
export const GATEWAY = '10.88.0.1';
/** A second address of this process, used as the Kubernetes Service's cluster IP. */
export const SERVICE_ADDRESS = '10.88.0.2';

/** A network namespace on the bridge. */
export interface Host {
  readonly namespace: string;
  readonly address: string;
}

/** Returns the addresses of `name` as seen by the client at address `clientAddress`. */
type Resolve = (name: string, clientAddress: string) => readonly string[];

const script = async (...lines: string[]): Promise<string> => run(['sh', '-ec', lines.join('\n')]);

/** A network bridge with a DNS server. Addresses are never reused, so a released address never responds. */
export class Network {
  resolve: Resolve = () => [];
  readonly #folder = new TempFolder();
  readonly #nameServer = createSocket('udp4');
  #hosts = 0;

  /** Creates the network and mounts `resolvConf` as this process's /etc/resolv.conf. */
  static async start(resolvConf: string): Promise<Network> {
    if (Object.keys(networkInterfaces()).length > 0) {
      throw new Error(
        'These tests need separate namespaces. Run them with "node scripts/test-deploy.mjs".',
      );
    }
    const network = new Network();
    const file = network.#folder.file('resolv.conf');
    writeFileSync(file, resolvConf);
    mkdirSync('/run/netns', { recursive: true });
    await script(
      `mount --bind ${file} /etc/resolv.conf`,
      'mount -t tmpfs tmpfs /run/netns',
      'ip link set lo up',
      // Without a fixed MAC address, a bridge borrows one from a port and changes it when that port is removed.
      'ip link add bridge0 address 02:00:00:00:00:01 type bridge',
      `ip address add ${GATEWAY}/16 dev bridge0`,
      `ip address add ${SERVICE_ADDRESS}/16 dev bridge0`,
      'ip link set bridge0 up',
    );
    network.#nameServer.on('message', (query, { address, port }) => {
      const reply = dnsResponse(query, (name) => network.resolve(name, address));
      network.#nameServer.send(reply, port, address, () => undefined);
    });
    await once(network.#nameServer.bind(53, GATEWAY), 'listening');
    return network;
  }

  async addHost(): Promise<Host> {
    const number = this.#hosts++;
    const namespace = `host${number}`;
    const address = `10.88.${1 + Math.floor(number / 250)}.${1 + (number % 250)}`;
    await script(
      `ip netns add ${namespace}`,
      `ip link add name ${namespace} type veth peer name eth0 netns ${namespace}`,
      `ip link set dev ${namespace} master bridge0 up`,
      `ip -n ${namespace} address add ${address}/16 dev eth0`,
      `ip -n ${namespace} link set eth0 up`,
      `ip -n ${namespace} link set lo up`,
    );
    return { namespace, address };
  }

  /** Simulates a power loss by taking the link down, so that connected peers get no FIN or RST. */
  async unplug({ namespace }: Host): Promise<void> {
    await script(`ip link set dev ${namespace} down`);
  }

  async removeHost({ namespace }: Host): Promise<void> {
    await script(`ip link delete dev ${namespace}`, `ip netns delete ${namespace}`);
  }

  [Symbol.dispose](): void {
    this.#nameServer.close();
    this.#folder[Symbol.dispose]();
  }
}

const HEADER_BYTES = 12;

/** Builds a DNS response with A records for a single-question query (RFC 1035 §4.1). */
function dnsResponse(query: Buffer, resolve: (name: string) => readonly string[]): Buffer {
  const labels: string[] = [];
  let offset = HEADER_BYTES;
  for (let length; (length = query.readUInt8(offset++)) > 0; offset += length) {
    labels.push(query.toString('latin1', offset, offset + length));
  }
  const addresses = resolve(labels.join('.').toLowerCase());
  const records = (query.readUInt16BE(offset) === 1 ? addresses : []).map((address) =>
    // Pointer to the question's name, type A, class IN, TTL 0, four bytes of data.
    Buffer.from([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split('.').map(Number)]),
  );
  const noSuchName = addresses.length === 0 ? 3 : 0;
  const header = Buffer.from([0x81, 0x80 | noSuchName, 0, 1, 0, records.length, 0, 0, 0, 0]);
  const question = query.subarray(HEADER_BYTES, offset + 4);
  return Buffer.concat([query.subarray(0, 2), header, question, ...records]);
}

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** Proxies each TCP connection to the endpoint that `pick` returns. Simulates a published port or a Service. */
export async function forward(
  from: Endpoint,
  pick: () => Endpoint | undefined,
): Promise<Disposable> {
  const open = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const to = pick();
    if (to === undefined) return void client.resetAndDestroy();
    const node = connect({ ...to, noDelay: true });
    open.add(client);
    client.on('error', () => node.destroy()).on('close', () => open.delete(client));
    client.on('close', () => node.destroy());
    node.on('error', () => client.destroy());
    client.pipe(node).pipe(client);
  });
  await once(server.listen(from), 'listening');
  return {
    [Symbol.dispose]() {
      server.close();
      for (const client of open) client.destroy();
    },
  };
}
