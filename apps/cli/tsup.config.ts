import { type Options, defineConfig } from 'tsup';
import shared from '../../tsup.config.ts';
import { licenseNotices } from '../../scripts/packing/license-notices.ts';
import { computedFiles, lateFiles, leanGot } from '../../scripts/packing/esbuild-plugins.ts';

export default defineConfig({
  ...(shared as Options),
  entry: ['src/main.ts'],
  removeNodeProtocol: false, // `lateFiles` matches on the `node:` prefix.
  esbuildPlugins: [
    computedFiles,
    leanGot,
    lateFiles({ plugins: [leanGot, licenseNotices] }),
    licenseNotices,
  ],
});
