import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import os from 'node:os';
import { join } from 'node:path';
import type { ByteSource } from '../transport/transport.ts';

/** Size of one read from the temporary file. */
const READ_BYTES = 256 * 1024;

/** Bytes that an upload can read again from the start. */
export interface ReplayableSource {
  readonly canReplay: boolean;
  /** Starts at the first byte. The previous reader must no longer be in use. */
  read(): ByteSource;
  close(): Promise<void>;
}

export function toReplayable(source: ByteSource | (() => ByteSource)): ReplayableSource {
  if (typeof source !== 'function' && !Array.isArray(source)) return new SpooledSource(source);
  const read = (): ByteSource => (typeof source === 'function' ? source() : source);
  return { canReplay: true, read, close: () => Promise.resolve() };
}

/** Copies a stream to a temporary file while it is read. If the copy fails, the stream can still be read once. */
class SpooledSource implements ReplayableSource {
  canReplay = true;
  readonly #stream: AsyncGenerator<Uint8Array, void, undefined>;
  #file: Promise<FileHandle> | undefined;
  /** Number of bytes taken from the stream. `#newest` holds the last of them. */
  #size = 0;
  #newest: Uint8Array = new Uint8Array(0);
  #hasEnded = false;
  /** Shared by all readers, because an abandoned reader may still be waiting for the stream. */
  #pulling: Promise<void> | undefined;

  constructor(source: ByteSource) {
    this.#stream = (async function* iterate(): AsyncGenerator<Uint8Array, void, undefined> {
      for await (const bytes of source) yield bytes;
    })();
  }

  async *read(): AsyncGenerator<Uint8Array, void, undefined> {
    for (let offset = 0; offset < this.#size || !this.#hasEnded;) {
      if (offset === this.#size) {
        await (this.#pulling ??= this.#pull());
        continue;
      }
      const isNewest = offset === this.#size - this.#newest.length;
      const bytes = isNewest ? this.#newest : await this.#readCopy(offset);
      offset += bytes.length;
      yield bytes;
    }
  }

  async #pull(): Promise<void> {
    const { done, value } = await this.#stream.next();
    if (done === true) this.#hasEnded = true;
    else {
      if (this.canReplay) await this.#copy(value);
      this.#newest = value;
      this.#size += value.length;
    }
    this.#pulling = undefined;
  }

  async #copy(bytes: Uint8Array): Promise<void> {
    try {
      await (await (this.#file ??= openPrivateFile())).appendFile(bytes);
    } catch {
      await this.#dropCopy();
    }
  }

  async #readCopy(offset: number): Promise<Uint8Array> {
    const buffer = new Uint8Array(Math.min(READ_BYTES, this.#size - this.#newest.length - offset));
    const read = await (await this.#file)?.read(buffer, 0, buffer.length, offset);
    if (!read?.bytesRead) throw new Error('The temporary copy of the backup is incomplete.');
    return buffer.subarray(0, read.bytesRead);
  }

  async #dropCopy(): Promise<void> {
    this.canReplay = false;
    await this.#file?.then((file) => file.close()).catch(() => undefined);
  }

  async close(): Promise<void> {
    // Closing the stream waits for a pending read, which may never finish.
    this.#stream.return().catch(() => undefined);
    await this.#dropCopy();
  }
}

/** Opens a file without a name, so that no copy of the data is left behind if the process is killed. */
async function openPrivateFile(): Promise<FileHandle> {
  const path = join(os.tmpdir(), `rrmq-${randomUUID()}`);
  const file = await open(path, 'ax+', 0o600);
  await unlink(path);
  return file;
}
