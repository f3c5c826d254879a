import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { preload } from './preload.ts';

/** Resolves each `.test` name from a file of the same name, which contains one address per line or the word `silent`. */
const SOURCE = `
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
int getaddrinfo(const char *node, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
  int (*system)(const char *, const char *, const struct addrinfo *, struct addrinfo **) = dlsym(RTLD_NEXT, "getaddrinfo");
  if (node == NULL || strstr(node, ".test") == NULL) return system(node, service, hints, result);
  char path[1024], address[64] = "";
  snprintf(path, sizeof path, "%s/%s", getenv("TEST_NAMES"), node);
  FILE *file = fopen(path, "r");
  if (file == NULL) return EAI_AGAIN;
  int status = EAI_AGAIN;
  for (struct addrinfo **end = result; fscanf(file, "%63s", address) == 1;) {
    while (strcmp(address, "silent") == 0) pause();
    if (system(address, service, hints, end) != 0) continue;
    status = 0;
    while (*end != NULL) end = &(*end)->ai_next;
  }
  fclose(file);
  return status;
}
`;

/** A fake resolver for processes started with `env`. */
export class TestNames {
  readonly #folder = new TempFolder();
  readonly #names = this.#folder.file('names');
  readonly #library = preload(this.#folder, SOURCE);

  constructor() {
    mkdirSync(this.#names);
  }

  /** The variables that enable the resolver, or `undefined` if it is unsupported on this machine. */
  get env(): Readonly<Record<string, string>> | undefined {
    if (this.#library === undefined) return undefined;
    return { LD_PRELOAD: this.#library, TEST_NAMES: this.#names };
  }

  /**
   * Sets a name's address. `silent` makes lookups hang, and `undefined` makes them fail immediately like an unknown
   * name.
   */
  set(name: string, address: string | undefined): void {
    if (address === undefined) rmSync(join(this.#names, name));
    else writeFileSync(join(this.#names, name), address);
  }

  [Symbol.dispose](): void {
    this.#folder[Symbol.dispose]();
  }
}

/** Returns whether the fake resolver is supported, and prints a notice if it is not. */
export function canNameNodes(): boolean {
  using names = new TestNames();
  if (names.env === undefined) process.stderr.write('no gcc, or no Linux: names are not tested\n');
  return names.env !== undefined;
}
