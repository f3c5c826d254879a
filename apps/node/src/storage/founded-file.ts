import { join } from 'node:path';
import { nodeAddressSchema } from '@rrmq/contract/internal';
import * as z from 'zod';
import { readJsonFile, writeJsonAtomically } from './data-directory.ts';

/** File in the data directory of an initial member that was started with `--peers`. */
const FOUNDED_FILE = 'founded.json';

const foundedSchema = z.object({ first: z.array(nodeAddressSchema), index: z.int().min(0) });

/** The list of initial members, and this node's index in that list. */
export type Founded = z.infer<typeof foundedSchema>;

export const readFounded = (directory: string): Founded | undefined =>
  readJsonFile(join(directory, FOUNDED_FILE), foundedSchema);

export const writeFounded = (directory: string, founded: Founded): Promise<void> =>
  writeJsonAtomically(join(directory, FOUNDED_FILE), founded);
