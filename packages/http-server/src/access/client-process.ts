import { readFile, readdir, readlink, stat } from 'node:fs/promises';
import { type Socket, SocketAddress } from 'node:net';
import { endianness } from 'node:os';

/**
 * What holds the other end of a connection that begins on this machine, as far as Linux tells. A `server` takes connections
 * itself: it may ask on behalf of anybody, as a proxy does. `hidden`: a process of another user, who has servers. `gone`: it has
 * hung up. `unknown`: the system does not say.
 */
export type ClientProcess = 'program' | 'server' | 'hidden' | 'gone' | 'unknown';

/** A line of `/proc/net/tcp`, see proc_pid_net(5). */
interface TcpSocket {
  readonly address: string;
  readonly port: number;
  readonly peer: string;
  readonly peerPort: number;
  readonly listens: boolean;
  /** Id of the user who opened the socket. */
  readonly uid: number;
  readonly inode: string;
}

const LISTEN = '0A';

/** How an IPv4 address begins at a port for both versions, in either order of bytes. */
const IN_IPV6 = /^0{16}(?:FFFF0000|0000FFFF)/;

/** The inode of a socket that no process has open. The system says that it is root's. */
const ORPHAN = '0';

/** SSH is no proxy: its users have logged in to this machine, and ask for themselves. */
const SSH_PORT = 22;
const SSH = /^sshd/;

/** A node judges its own callers before it sends their calls on. */
const NODE = /(?:^|\/)rrmq-node(?:\.js)?$/;

export async function clientProcessOf(socket: Socket): Promise<ClientProcess> {
  if (process.platform !== 'linux') return 'unknown';
  const sockets = await readSockets();
  if (sockets.length === 0) return 'unknown';
  const theirs = sockets.find(
    ({ port, peerPort, address, peer }) =>
      port === socket.remotePort &&
      peerPort === socket.localPort &&
      textOf(address) === plain(socket.remoteAddress) &&
      textOf(peer) === plain(socket.localAddress),
  );
  if (theirs === undefined || theirs.inode === ORPHAN) return 'gone';
  const seen = new Set<string>();
  for await (const pid of processesOf(theirs.uid)) {
    const held = await socketsOf(pid);
    if (held.has(theirs.inode)) {
      const isOwn = pid === process.pid || (await isNodeOrLogin(pid));
      const own = sockets.filter(({ inode }) => held.has(inode));
      return !isOwn && own.some((each) => each.listens || isAccepted(each, sockets))
        ? 'server'
        : 'program';
    }
    for (const inode of held) seen.add(inode);
  }
  return judgeUnseen(theirs.uid, sockets, seen);
}

/**
 * Another user's process does not show which sockets it has, nor does one in another container. While a proxy passes a call
 * on it has a connection that it accepted: its user has one, and somebody else is at the other end.
 */
export function judgeUnseen(
  uid: number,
  sockets: readonly TcpSocket[],
  seen: ReadonlySet<string>,
): 'program' | 'hidden' {
  const theirs = sockets.filter((each) => each.uid === uid && each.inode !== ORPHAN);
  const ends = new Set(theirs.map(({ address, port }) => `${address}:${port}`));
  const serves = theirs.some(
    (each) =>
      !seen.has(each.inode) &&
      each.port !== SSH_PORT &&
      // Root opens ports for others, such as those of containers.
      ((each.listens && uid !== 0) ||
        (!ends.has(`${each.peer}:${each.peerPort}`) && isAccepted(each, sockets))),
  );
  return serves ? 'hidden' : 'program';
}

const isAccepted = ({ listens, port }: TcpSocket, sockets: readonly TcpSocket[]): boolean =>
  !listens && sockets.some((each) => each.listens && each.port === port);

async function readSockets(): Promise<TcpSocket[]> {
  // IPv6 may be switched off.
  const files = ['/proc/net/tcp', '/proc/net/tcp6'].map((path) =>
    readFile(path, 'latin1').catch(() => ''),
  );
  const lines = (await Promise.all(files)).flatMap((text) => text.split('\n').slice(1));
  return lines.filter((line) => line !== '').map((line) => readSocket(line));
}

export function readSocket(line: string): TcpSocket {
  const [, local = '', remote = '', state, , , , uid, , inode = ''] = line.trim().split(/\s+/);
  const [address = '', port = ''] = local.replace(IN_IPV6, '').split(':');
  const [peer = '', peerPort = ''] = remote.replace(IN_IPV6, '').split(':');
  return {
    address,
    port: Number.parseInt(port, 16),
    peer,
    peerPort: Number.parseInt(peerPort, 16),
    listens: state === LISTEN,
    uid: Number(uid),
    inode,
  };
}

/** The text of an address, from words of 32 bits in the order of the machine. */
function textOf(hex: string): string {
  const bytes = Buffer.from(hex, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replaceAll(/.{4}(?=.)/g, '$&:');
  return new SocketAddress({ family: 'ipv6', address }).address;
}

/** IPv4 without the form that it has at a port for both versions, and no name of an interface. */
const plain = (address = ''): string =>
  address.replace(/^::ffff:(?=\d+\.)/i, '').replace(/%.*$/, '');

/**
 * Ids of a user's processes: this one first, which calls itself in tests; then the newest, since a program that somebody calls by
 * hand was mostly started for it.
 */
async function* processesOf(uid: number): AsyncGenerator<number> {
  yield process.pid;
  const names = await readdir('/proc').catch(() => []);
  const pids = names.filter((name) => /^\d+$/.test(name)).map(Number);
  for (const pid of pids.toSorted((a, b) => b - a)) {
    const owner = await stat(`/proc/${pid}`).catch(() => undefined);
    if (owner?.uid === uid) yield pid;
  }
}

/** Inodes of a process's sockets; none of a process that has ended, or may not be looked into. */
async function socketsOf(pid: number): Promise<Set<string>> {
  const folder = `/proc/${pid}/fd`;
  const files = await readdir(folder).catch(() => []);
  const targets = await Promise.all(
    files.map((file) => readlink(`${folder}/${file}`).catch(() => '')),
  );
  return new Set(targets.flatMap((target) => /^socket:\[(\d+)\]$/.exec(target)?.[1] ?? []));
}

async function isNodeOrLogin(pid: number): Promise<boolean> {
  const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
  const name = await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => '');
  return (
    SSH.test(name) ||
    command
      .split('\0')
      .slice(0, 8)
      .some((word) => NODE.test(word))
  );
}
