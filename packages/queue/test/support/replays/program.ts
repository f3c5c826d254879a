// Handles the command line of the programs in this folder.

export function parseCount(flag: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`--${flag} must be a positive whole number, but it is "${text}".`);
}

/** Prints the usage if `--help` is given. Otherwise, runs a test and sets the exit code. */
export async function runProgram(usage: string, passes: () => Promise<boolean>): Promise<void> {
  if (process.argv.includes('--help')) return console.log(usage);
  try {
    process.exitCode = (await passes()) ? 0 : 1;
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  }
}
