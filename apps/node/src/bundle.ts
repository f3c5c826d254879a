// The entry points of the server bundle. Each one evaluates only the modules that it needs.

type SaveCodeCache = () => Promise<void>;

/** Runs the `rrmq-node` command. */
export async function runProgram(saveCodeCache: SaveCodeCache): Promise<void> {
  await (await import('./commands/program.ts')).runProgram(saveCodeCache);
}

/** Runs the node of an embedded queue in the current worker thread. */
export async function runEmbedded(saveCodeCache: SaveCodeCache): Promise<void> {
  (await import('./embedded/request-server.ts')).serveRequests(saveCodeCache);
}
