import { usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { ConfigFile } from './config-file.ts';
import { type Identity, type Resource, labelOf } from './resources.ts';
import { InvalidFiles, type Place, type PlacedProblem, readSourceFile } from './source-file.ts';

/** The resources of all files that one `rrmq apply` reads. Each resource is defined in exactly one file. */
export class Configuration {
  readonly files: readonly ConfigFile[];
  readonly resources = new Map<string, Resource>();
  readonly #origins = new Map<string, ConfigFile>();

  /**
   * Reads and validates the files. `-` stands for standard input, and a file that is listed twice is read once.
   * @throws {InvalidFiles} with the errors of all files.
   */
  static async read(io: Io, paths: readonly string[]): Promise<Configuration> {
    if (paths.indexOf('-') !== paths.lastIndexOf('-'))
      throw usageFailure('Standard input can be read only once.', 'Pass "-f -" only once.');
    const files: ConfigFile[] = [];
    const invalid: InvalidFiles[] = [];
    for (const path of new Set(paths)) {
      try {
        files.push(new ConfigFile(await readSourceFile(io, path)));
      } catch (error) {
        if (!(error instanceof InvalidFiles)) throw error;
        invalid.push(error);
      }
    }
    if (invalid.length > 0) throw new InvalidFiles(invalid.flatMap(({ problems }) => problems));
    return new Configuration(files);
  }

  private constructor(files: readonly ConfigFile[]) {
    this.files = files;
    const problems: PlacedProblem[] = [];
    for (const config of files) {
      for (const [label, resource] of config.resources) {
        if (this.#origins.has(label)) {
          const { file, offset } = this.locate(resource);
          const text = `Duplicate ${label}. It is already defined at ${file.placeOf(offset)}.`;
          problems.push({ file: config.file, offset: config.offsetOf(resource), text });
          continue;
        }
        this.#origins.set(label, config);
        this.resources.set(label, resource);
      }
    }
    if (problems.length > 0) throw new InvalidFiles(problems);
  }

  /** Returns where one of `resources` is defined, or its field at a path such as `backoff.jitter`. */
  locate(resource: Identity, path = ''): Place {
    const config = this.#origins.get(labelOf(resource));
    if (config === undefined) throw new RangeError(`No file defines ${labelOf(resource)}.`);
    return { file: config.file, offset: config.offsetOf(resource, path) };
  }
}
