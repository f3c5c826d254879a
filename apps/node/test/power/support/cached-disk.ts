// Killing QEMU loses the guest's memory, but not the writes that QEMU has already passed on. A real
// disk also loses its write cache, so the tests serve their own disk with the NBD protocol.
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readSync, writeSync } from 'node:fs';
import { type Server, type Socket, createServer } from 'node:net';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { MKFS } from './guest-image.ts';

const DISK_BYTES = 2 ** 30;
export const SECTOR_BYTES = 512;

const REQUEST_BYTES = 28;
const Command = { read: 0, write: 1, flush: 3 } as const;

export interface CachedWrite {
  readonly offset: number;
  readonly data: Buffer;
  readonly overwritten: Buffer;
}

/** Decides from the unflushed writes whether the power fails now. */
export type CutCondition = (unflushed: readonly CachedWrite[]) => boolean;

/** A disk with a new ext4 file system, on which a write is durable only after the next flush. */
export class CachedDisk implements Disposable {
  readonly #folder = new TempFolder();
  readonly socketPath = this.#folder.file('socket');
  readonly #descriptor: number;
  readonly #server: Server;
  #connection: Socket | undefined;
  #cache: CachedWrite[] = [];
  #condition: CutCondition | undefined;
  #isStopped = false;

  constructor() {
    const file = this.#folder.file('disk');
    // Otherwise, the guest would initialize the file system in the background.
    const options = 'lazy_itable_init=0,lazy_journal_init=0';
    execFileSync(MKFS, ['-q', '-b', '4096', '-E', options, file, `${DISK_BYTES / 1024}k`]);
    this.#descriptor = openSync(file, 'r+');
    this.#server = createServer((socket) => this.#serve(socket)).listen(this.socketPath);
  }

  /** Whether the condition of `stopWhen` has been met. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Stops the disk at the first flush that meets the condition. That flush never completes. */
  stopWhen(condition: CutCondition): void {
    this.#condition = condition;
  }

  /**
   * Loses every second sector of the unflushed writes. Each page keeps its first sector, so it
   * looks new although it is torn. Call this after the guest has exited.
   */
  losePower(): void {
    this.#connection?.destroy();
    for (const { offset, overwritten } of this.#cache.toReversed())
      for (let at = 0; at < overwritten.length; at += SECTOR_BYTES)
        if (((offset + at) / SECTOR_BYTES) % 2 === 1)
          writeSync(this.#descriptor, overwritten, at, SECTOR_BYTES, offset + at);
    this.#cache = [];
    this.#condition = undefined;
    this.#isStopped = false;
  }

  [Symbol.dispose](): void {
    this.#connection?.destroy();
    this.#server.close();
    closeSync(this.#descriptor);
    this.#folder[Symbol.dispose]();
  }

  #serve(socket: Socket): void {
    this.#connection = socket;
    // Killing QEMU resets the connection.
    socket.on('error', () => undefined);
    socket.write(encodeGreeting());
    let received = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (!this.#isStopped && received.length >= REQUEST_BYTES) {
        const hasData = received.readUInt16BE(6) === Command.write;
        const end = REQUEST_BYTES + (hasData ? received.readUInt32BE(24) : 0);
        if (received.length < end) return;
        const data = this.#execute(received.subarray(0, end));
        if (data !== undefined) socket.write(encodeReply(received, data));
        received = received.subarray(end);
      }
    });
  }

  /** Returns the data of the reply, or `undefined` if the request gets no reply. */
  #execute(request: Buffer): Buffer | undefined {
    const offset = Number(request.readBigUInt64BE(16));
    const bytes = request.readUInt32BE(24);
    switch (request.readUInt16BE(6)) {
      case Command.read:
        return this.#read(offset, bytes);
      case Command.write: {
        const data = request.subarray(REQUEST_BYTES);
        this.#cache.push({ offset, data, overwritten: this.#read(offset, bytes) });
        writeSync(this.#descriptor, data, 0, bytes, offset);
        return Buffer.alloc(0);
      }
      case Command.flush:
        this.#isStopped = this.#condition?.(this.#cache) ?? false;
        if (this.#isStopped) return undefined;
        this.#cache = [];
        return Buffer.alloc(0);
      default:
        // The greeting allows only one other command, with which QEMU disconnects.
        return undefined;
    }
  }

  #read(offset: number, bytes: number): Buffer {
    const data = Buffer.alloc(bytes);
    readSync(this.#descriptor, data, 0, bytes, offset);
    return data;
  }
}

/** Encodes the "oldstyle" handshake, which needs no negotiation. */
function encodeGreeting(): Buffer {
  const HAS_FLAGS_AND_SUPPORTS_FLUSH = 0b101;
  const greeting = Buffer.alloc(152);
  greeting.write('NBDMAGIC');
  greeting.writeBigUInt64BE(0x42_02_81_86_12_53n, 8);
  greeting.writeBigUInt64BE(BigInt(DISK_BYTES), 16);
  greeting.writeUInt32BE(HAS_FLAGS_AND_SUPPORTS_FLUSH, 24);
  return greeting;
}

/** Encodes a successful reply, which repeats the request's handle. */
function encodeReply(request: Buffer, data: Buffer): Buffer {
  const header = Buffer.alloc(16);
  header.writeUInt32BE(0x67_44_66_98);
  request.copy(header, 8, 8, 16);
  return Buffer.concat([header, data]);
}
