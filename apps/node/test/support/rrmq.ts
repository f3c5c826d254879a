import { type Exit, Program, THIS_RELEASE } from '@rrmq/test-support/program';

/** The result of a CLI command. */
export interface Ran {
  readonly code: Exit['code'];
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs `rrmq` against the given nodes and waits for it to exit. */
export async function rrmq(
  urls: readonly string[],
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  release = THIS_RELEASE,
): Promise<Ran> {
  const all = { RRMQ_URL: urls.join(','), ...env };
  await using program = new Program(args, { program: 'rrmq', release, cwd: '.', env: all });
  const { code } = await program.exited;
  return { code, stdout: program.stdout, stderr: program.stderr };
}
