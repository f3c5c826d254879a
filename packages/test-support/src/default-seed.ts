// The test environment loads this file before each test file that imports fast-check, in any package.
import assert from 'node:assert/strict';
import { configureGlobal } from 'fast-check';

const seed = Number(process.env['RRMQ_SEED'] ?? 1);
assert(Number.isSafeInteger(seed), 'RRMQ_SEED must be an integer.');
configureGlobal({ seed });
