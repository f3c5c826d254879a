// Packs what is built: `node scripts/pack.mjs [folder]`, by default into `out`. `rrmq-<version>.tgz` holds all that users need.
import { join } from 'node:path';
import { packAll } from './packing/tarballs.mjs';
import { root } from './packing/workspace.mjs';

console.log(packAll(process.argv[2] ?? join(root, 'out')).join('\n'));
