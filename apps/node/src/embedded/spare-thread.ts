// Loading the server costs several times as much as a small test, so the thread of a closed queue
// is kept for the next one. This file runs in the caller's thread.
import { AsyncResource } from 'node:async_hooks';
import { existsSync } from 'node:fs';
import { URL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { listPnpFlags } from './plug-and-play.ts';
import { EmbeddedError } from './protocol.ts';

/** Each installed copy of the package has its own spare thread. */
const SPARE = Symbol.for(`rrmq.spare-thread ${import.meta.url}`);

/**
 * Jest gives each test file its own modules and globals, so a variable would leave a thread behind
 * for each file. All files share the classes of Node.js.
 */
const shared: typeof Worker & { [SPARE]?: Worker | undefined } = Worker;

/** A spare thread ends at the first of these events. It sends a message when it has waited too long. */
const ENDINGS = ['message', 'error', 'exit'];

/** Returns the spare thread, or a new one. */
export function takeThread(): Worker {
  const spare = findSpare();
  shared[SPARE] = undefined;
  if (spare === undefined) return startThread();
  for (const event of ENDINGS) spare.off(event, TERMINATE);
  spare.ref();
  return spare;
}

/** Keeps the thread of a closed queue without keeping the process alive, or ends it if there is a spare. */
export async function keepThread(worker: Worker): Promise<void> {
  if (findSpare() !== undefined) {
    await worker.terminate();
    return;
  }
  shared[SPARE] = worker;
  for (const event of ENDINGS) worker.once(event, TERMINATE);
  worker.unref();
}

/** Under Jest, a listener from this module would keep its whole test file in memory. */
const TERMINATE = Reflect.get(Worker.prototype, 'terminate') as () => void;

/** Returns the spare thread, unless one of its endings has happened. */
function findSpare(): Worker | undefined {
  const spare = shared[SPARE];
  return ENDINGS.every((event) => spare?.listeners(event).includes(TERMINATE)) ? spare : undefined;
}

/** An async context that holds nothing open. Without `hasRef`, Jest would report it as an open handle. */
class ModuleContext extends AsyncResource {
  hasRef(): boolean {
    return false;
  }
}

/** Starts a thread outside the caller's async context, which the thread would keep in memory. */
const startThread = new ModuleContext('RRMQ_EMBEDDED').bind((): Worker => {
  // The caller's flags, such as loaders and `--input-type`, are not meant for the node.
  return new Worker(threadFile(), { execArgv: listPnpFlags(), name: 'rrmq' });
});

function threadFile(): URL {
  // In a CommonJS bundle, `import.meta.url` is undefined.
  const url = import.meta.url;
  const file = URL.canParse(url) ? new URL('embedded-thread.cjs', url) : undefined;
  if (file !== undefined && existsSync(file)) return file;
  const message =
    'Cannot start the embedded queue because embedded-thread.cjs is missing. If you bundle your application, mark the package that provides startEmbedded as external.';
  throw new EmbeddedError({ code: 'failed', message });
}
