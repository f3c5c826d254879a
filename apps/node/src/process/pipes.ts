import { statSync } from 'node:fs';

/** The contents of a pipe can be read only once. */
export function isPipe(path: string): boolean {
  try {
    return statSync(path).isFIFO();
  } catch {
    return false; // The code that reads the file reports the error.
  }
}
