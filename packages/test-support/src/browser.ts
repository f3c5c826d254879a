import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

/** Returns the path of a Chromium-based browser: `RRMQ_BROWSER` if it is set, otherwise the first one on the PATH. */
export function findBrowser(): string | undefined {
  const { RRMQ_BROWSER: given = '' } = process.env;
  return given === '' ? findProgram(NAMES) : given;
}

/** Returns the path of the first of these programs that is on the PATH. */
export function findProgram(names: readonly string[]): string | undefined {
  const { PATH = '' } = process.env;
  return names
    .flatMap((name) => PATH.split(delimiter).map((folder) => join(folder, name)))
    .find(isProgram);
}

/** Starts a browser that can only reach this machine. Names ending in `.test` resolve to loopback. */
export async function startBrowser(executablePath: string): Promise<Browser> {
  const names = 'MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1';
  return chromium.launch({
    executablePath,
    args: [
      '--headless',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--no-first-run',
      '--no-proxy-server',
      `--host-resolver-rules=${names}`,
    ],
  });
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
