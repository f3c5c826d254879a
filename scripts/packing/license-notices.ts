// Collects the license notices of bundled libraries, which their licenses require every copy to carry.
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from './esbuild-plugins.ts';

/** The notices by package name and version. All builds of a package run in one process, and share one file. */
const notices = new Map<string, string>();

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string };
}

/** Returns a notice for a library that names its license but does not include the text. */
function describeLicense({ name, license, author }: Manifest): string {
  if (license === undefined || author === undefined) {
    throw new Error(`${name} does not state its license and author, so it cannot be bundled.`);
  }
  return [
    `Copyright ${typeof author === 'string' ? author : author.name}`,
    `The package has no license file. Its terms are at https://spdx.org/licenses/${license}.html`,
  ].join('\n');
}

function addNotice(folder: string): void {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8').trim();
  const manifest = JSON.parse(read('package.json')) as Manifest;
  const files = readdirSync(folder).filter((file) => /^(?:licen[cs]e|notice)/i.test(file));
  notices.set(
    `${manifest.name} ${manifest.version} (${manifest.license})`,
    files.length === 0 ? describeLicense(manifest) : files.toSorted().map(read).join('\n\n'),
  );
}

/** Writes `dist/third-party-licenses.txt`, which covers each library that has code in the build's output. */
export const licenseNotices: Plugin = {
  name: 'license notices',
  setup(build) {
    build.initialOptions.metafile = true;
    build.onEnd(({ metafile }) => {
      const folders = Object.values(metafile?.outputs ?? {})
        .flatMap(({ inputs }) => Object.entries(inputs))
        .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
        .flatMap(([file]) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
      for (const folder of new Set(folders)) addNotice(folder);
      if (notices.size === 0) return;
      const texts = [...notices].map(([title, text]) => `${title}\n\n${text}\n`).toSorted();
      mkdirSync('dist', { recursive: true });
      writeFileSync('dist/third-party-licenses.txt', texts.join('\n---\n\n'));
    });
  },
};
