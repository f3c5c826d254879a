import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** A 4-byte CRC-32 plus padding, because V8 copies cached data that is not aligned. */
const CHECKSUM_BYTES = 8;

/**
 * Maximum number of cache files, each about 4 MB. Four are enough for both sets of V8 flags in `package.json`, no
 * flags, and one set of the user's own.
 */
const CACHE_FILES_MAX = 4;

type Run = (exports: object, require: NodeJS.Require, module: object, ...place: string[]) => void;

/**
 * Runs a CommonJS file using a V8 code cache stored in the same directory. Compilation accounts for half of the startup
 * time.
 *
 * V8 only accepts a cache built with the same flags, so each set of flags gets a separate cache file. V8 validates
 * neither the source nor the cached data, so the cache file starts with a checksum over the Node.js version, the flags,
 * the source and the cached data. On a mismatch, the source is recompiled.
 */
export class CompiledProgram {
  readonly exports: object;
  readonly #script: Script;
  /** Covers the engine and the source, whose bytes would otherwise have to stay in memory. */
  readonly #sourceChecksum: number;
  readonly #path: string;
  /** Path of the cache file for this V8 version and set of flags. */
  readonly #file: string;
  readonly #tag = cachedDataVersionTag();

  /**
   * The file at `path` must be ASCII outside of comments, as esbuild output is. It is decoded as Latin-1, which is
   * several times faster than UTF-8.
   */
  constructor(path: string) {
    const bytes = readFileSync(path);
    this.#sourceChecksum = crc32(bytes, crc32(`${process.version} ${process.arch} ${this.#tag}`));
    this.#path = path;
    this.#file = `${path}.${this.#tag}.compiled`;
    // Keep the wrapper on the first line so that stack traces have correct line numbers.
    const source = bytes.toString('latin1');
    const text = `(function (exports, require, module, __filename, __dirname) {${source}\n})`;
    const cachedData = this.#read();
    this.#script = new Script(text, {
      filename: path,
      ...(cachedData === undefined ? {} : { cachedData }),
    });
    const module = { exports: {} };
    const run = this.#script.runInThisContext() as Run;
    run(module.exports, createRequire(path), module, path, dirname(path));
    this.exports = module.exports;
  }

  /** Whether V8 accepted a code cache from an earlier run. */
  get isCacheHit(): boolean {
    return this.#script.cachedDataRejected === false;
  }

  /**
   * Writes the code cache unless a valid cache already exists. Call this after startup, so that the cache includes all
   * the code that startup needs. Making the cache blocks the thread for 20 to 50 ms, once per installation. No cache is
   * made if the directory is read-only.
   */
  async saveCache(): Promise<void> {
    if (this.isCacheHit) return;
    // The next process would reject a cache that was made after a flag had changed.
    if (cachedDataVersionTag() !== this.#tag) return;
    // Several nodes may write the cache concurrently, so replace the file atomically.
    const unfinished = `${this.#file}-${randomUUID()}`;
    try {
      // Making the cache blocks the thread, so first find out whether the directory is writable.
      await writeFile(unfinished, '');
      const compiled = this.#script.createCachedData();
      await writeFile(unfinished, Buffer.concat([this.#checksumOf(compiled), compiled]));
      await rename(unfinished, this.#file);
      await this.#removeOldest();
    } catch {
      await rm(unfinished, { force: true }).catch(() => undefined);
    }
  }

  /** Deletes the oldest cache files, which are left behind by upgrades and flag changes. */
  async #removeOldest(): Promise<void> {
    const folder = dirname(this.#path);
    const names = (await readdir(folder)).filter(
      (name) => name.startsWith(`${basename(this.#path)}.`) && name.endsWith('.compiled'),
    );
    const files = await Promise.all(
      names.map(async (name) => {
        const file = join(folder, name);
        return { file, writtenMs: (await stat(file)).mtimeMs };
      }),
    );
    const oldest = files.toSorted((a, b) => b.writtenMs - a.writtenMs).slice(CACHE_FILES_MAX);
    await Promise.all(oldest.map(({ file }) => rm(file, { force: true })));
  }

  #read(): Buffer | undefined {
    try {
      const cached = readFileSync(this.#file);
      const compiled = cached.subarray(CHECKSUM_BYTES);
      const isValid = this.#checksumOf(compiled).equals(cached.subarray(0, CHECKSUM_BYTES));
      return isValid ? compiled : undefined;
    } catch {
      return undefined;
    }
  }

  #checksumOf(compiled: Buffer): Buffer {
    const checksum = Buffer.alloc(CHECKSUM_BYTES);
    checksum.writeUInt32LE(crc32(compiled, this.#sourceChecksum));
    return checksum;
  }
}
