import { type Options, defineConfig } from 'tsup';
import { licenseNotices } from '../../scripts/packing/license-notices.ts';
import shared from '../../tsup.config.ts';

const server: Options = {
  ...(shared as Options),
  entry: {
    main: 'src/main.ts',
    'embedded-thread': 'src/embedded-thread.ts',
    program: 'src/bundle.ts',
  },
  clean: ['!embedded.*js'],
};

/** Builds the part of the embedded queue that runs in the caller's thread, for both `import` and `require`. */
const embedded: Options = {
  entry: { embedded: 'src/embedded/index.ts' },
  format: ['esm', 'cjs'],
  platform: 'node',
  target: 'node20',
  removeNodeProtocol: false,
  silent: true,
  esbuildPlugins: [licenseNotices],
  esbuildOptions(options, { format }) {
    if (format !== 'cjs') return;
    options.define = { 'import.meta.url': '__fileUrl' };
    options.banner = {
      js: "'use strict';\nconst __fileUrl = require('node:url').pathToFileURL(__filename).href;",
    };
  },
};

export default defineConfig([server, embedded]);
