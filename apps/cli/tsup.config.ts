import { type Options, defineConfig } from 'tsup';
import { computedFiles, lateFiles, sourceFiles } from '../../scripts/packing/esbuild-plugins.ts';
import { licenseNotices } from '../../scripts/packing/license-notices.ts';
import shared, { modulesFirst } from '../../tsup.config.ts';

export default defineConfig({
  ...(shared as Options),
  entry: ['src/main.ts'],
  removeNodeProtocol: false, // `lateFiles` matches on the `node:` prefix.
  esbuildOptions(options) {
    Object.assign(options, modulesFirst);
    options.legalComments = 'linked';
  },
  esbuildPlugins: [
    computedFiles,
    sourceFiles,
    lateFiles({ plugins: [licenseNotices] }),
    licenseNotices,
  ],
});
