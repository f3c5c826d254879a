import { execFileSync } from 'node:child_process';
import { dirname, posix } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { files, read, root } from './repository-files.ts';

/** Secondary entry points that are only for tests. */
const testingEntries: readonly string[] = [
  '@rrmq/raft/testing',
  '@rrmq/raft/testing/internal',
  '@rrmq/queue/testing',
];

/** The workspace packages that each package may import. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  '@rrmq/backups': [],
  '@rrmq/contract': [],
  '@rrmq/raft': [],
  '@rrmq/queue': ['@rrmq/raft'],
  '@rrmq/client': ['@rrmq/contract'],
  '@rrmq/nestjs': ['@rrmq/client'],
  '@rrmq/outbox': ['@rrmq/client'],
  '@rrmq/http-server': ['@rrmq/contract', '@rrmq/contract/openapi', '@rrmq/raft', '@rrmq/queue'],
  '@rrmq/sqs': ['@rrmq/queue', '@rrmq/http-server'],
  '@rrmq/dashboard': ['@rrmq/contract'],
  'rrmq-node': [
    '@rrmq/backups',
    '@rrmq/contract',
    '@rrmq/raft',
    '@rrmq/queue',
    '@rrmq/http-server',
    '@rrmq/sqs',
    '@rrmq/dashboard',
  ],
  '@rrmq/cli': ['@rrmq/backups', '@rrmq/client', '@rrmq/contract', '@rrmq/contract/openapi'],
  '@rrmq/bench': ['@rrmq/client', '@rrmq/test-support/s3-server', '@rrmq/test-support/test-proxy'],
  '@rrmq/test-support': ['@rrmq/client', '@rrmq/http-server', '@rrmq/queue', '@rrmq/raft'],
  '@rrmq/simulator': ['@rrmq/raft', '@rrmq/queue', ...testingEntries],
};

/** The feature table, which every package except the Raft library may import. */
const featuresEntry = '@rrmq/contract/features';

/** The CRC-32 function, which the queue shares with the backup format. */
const checksumEntry = '@rrmq/contract/crc32';

/** Entry points for the names that only other RRMQ packages use. */
const internalEntries: readonly string[] = [
  '@rrmq/client/internal',
  '@rrmq/contract/internal',
  '@rrmq/contract/system',
  '@rrmq/http-server/internal',
  '@rrmq/queue/internal',
  '@rrmq/raft/internal',
];

const allowedImports = (name: string): readonly string[] => [
  ...(mayImport[name] ?? []),
  ...internalEntries.filter((entry) => mayImport[name]?.includes(posix.dirname(entry))),
  ...(name === '@rrmq/raft' ? [] : [featuresEntry]),
  ...(name === '@rrmq/queue' ? [checksumEntry] : []),
];

/** Packages that depend on the server only to start it as a process. */
const mayRunTheNode = ['@rrmq/cli', '@rrmq/bench'];

/** The workspace packages that only a package's tests may import. */
const mayTestWith: Readonly<Record<string, readonly string[]>> = {
  'rrmq-node': ['@rrmq/client'],
  '@rrmq/client': ['@rrmq/raft'],
  '@rrmq/sqs': ['@rrmq/raft'],
};

/** A secondary entry point that programs load on demand. */
const lateEntry = '@rrmq/contract/openapi';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly engines: { readonly node: string };
  readonly packageManager?: string;
  readonly scripts?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

interface Package {
  readonly folder: string;
  readonly manifest: Manifest;
}

/** Returns the files that a file imports by relative path. */
const importedBy = (file: string): string[] =>
  Array.from(read(file).matchAll(/ from '(\.[^']+)'/g), ([, path = '']) =>
    posix.join(dirname(file), path),
  );

function readManifest(folder: string): Manifest {
  return JSON.parse(read(posix.join(folder, 'package.json'))) as Manifest;
}

const manifest = readManifest('.');
const packages: readonly Package[] = files
  .filter((file) => /^(packages|apps)\/[^/]+\/package\.json$/.test(file))
  .map((file) => ({ folder: dirname(file), manifest: readManifest(dirname(file)) }));
const names = packages.map((each) => each.manifest.name);
const code = files.filter((file) => /^(packages|apps)\/[^/]+\/(src|test)\/.*\.tsx?$/.test(file));
const sources = code.filter((file) => file.split('/')[2] === 'src');

function sourcesOf({ folder }: Package): string[] {
  return sources.filter((file) => file.startsWith(`${folder}/`));
}

/** Returns a file's import specifiers, including type imports, dynamic imports and re-exports. */
function importsOf(file: string): string[] {
  const text = read(file)
    .replaceAll(/\/\*[\s\S]*?\*\//g, '')
    .replaceAll(/^\s*\/\/.*$/gm, '');
  const specifier = /\b(?:from|import)\s*\(?\s*['"]([^'"\n]+)['"]/g;
  return [...text.matchAll(specifier)].map((match) => match[1] ?? '');
}

/** The workspace package that a specifier names, if it names one. */
function packageNamedBy(specifier: string): string | undefined {
  return names.find((name) => specifier === name || specifier.startsWith(`${name}/`));
}

/** Returns `file: match` for each match of the pattern in the given files. */
function findAll(pattern: RegExp, within: readonly string[]): string[] {
  return within.flatMap((file) => {
    const text = read(file);
    if (text.includes('\0')) return []; // not a text file
    return [...text.matchAll(pattern)].map((match) => `${file}: ${match[0].trim()}`);
  });
}

describe('package layers', () => {
  it('knows every package', () => {
    expect(names.toSorted()).toEqual(Object.keys(mayImport).toSorted());
  });

  it.each(packages)('$folder depends only on packages below it', ({ manifest: { name, ...m } }) => {
    const allowed = [
      ...allowedImports(name).map(packageNamedBy),
      ...(mayRunTheNode.includes(name) ? ['rrmq-node'] : []),
      ...(mayTestWith[name] ?? []),
    ];
    const all = { ...m.dependencies, ...m.devDependencies, ...m.peerDependencies };
    const used = Object.keys(all).filter((dependency) => names.includes(dependency));
    expect(used.filter((dependency) => !allowed.includes(dependency))).toEqual([]);
  });

  it.each(packages)('$folder/src imports only packages below it, by their names', (each) => {
    const allowed = allowedImports(each.manifest.name);
    const wrong = sourcesOf(each).flatMap((file) =>
      importsOf(file)
        .filter((specifier) => packageNamedBy(specifier) !== undefined)
        .filter((specifier) => !allowed.includes(specifier))
        .map((specifier) => `${file}: ${specifier}`),
    );
    expect(wrong).toEqual([]);
  });

  it('no import reaches into the folder of another package', () => {
    const wrong = code.flatMap((file) => {
      const folder = file.split('/').slice(0, 2).join('/');
      return importsOf(file)
        .filter((specifier) => specifier.startsWith('.'))
        .map((specifier) => posix.join(dirname(file), specifier))
        .filter((path) => !path.startsWith(`${folder}/`))
        .map((path) => `${file}: ${path}`);
    });
    expect(wrong).toEqual([]);
  });

  it('no library imports an application, even in its tests', () => {
    const applications = packages
      .filter(({ folder }) => folder.startsWith('apps/'))
      .map((each) => each.manifest.name);
    const wrong = code
      .filter((file) => file.startsWith('packages/'))
      .flatMap((file) =>
        importsOf(file)
          .filter((specifier) => applications.includes(packageNamedBy(specifier) ?? ''))
          .map((specifier) => `${file}: ${specifier}`),
      );
    expect(wrong).toEqual([]);
  });

  it("the root's tests import nothing from the tests of a package", () => {
    const rootTests = files.filter((file) => /^test\/.*\.ts$/.test(file));
    expect(rootTests.flatMap(importedBy).filter((path) => path.includes('/test/'))).toEqual([]);
  });

  it('there are no import cycles, even through types', () => {
    const imports = new Map(sources.map((file) => [file, importedBy(file)]));
    // A file that imports none of the remaining files cannot be part of a cycle.
    for (let before = -1; before !== imports.size;) {
      before = imports.size;
      for (const [file, others] of imports) {
        if (!others.some((other) => imports.has(other))) imports.delete(file);
      }
    }
    expect([...imports.keys()]).toEqual([]);
  });

  it('packages are imported only through their known entry points', () => {
    const wrong = code.flatMap((file) =>
      importsOf(file)
        .filter((specifier) => packageNamedBy(specifier) !== undefined)
        .filter((specifier) => packageNamedBy(specifier) !== '@rrmq/test-support')
        .filter(
          (specifier) =>
            ![
              ...names,
              ...testingEntries,
              ...internalEntries,
              lateEntry,
              featuresEntry,
              checksumEntry,
            ].includes(specifier),
        )
        .map((specifier) => `${file}: ${specifier}`),
    );
    expect(wrong).toEqual([]);
  });

  it('only tests, the simulator and the testing folder itself use src/testing', () => {
    const wrong = sources
      .filter((file) => !file.includes('/src/testing/') && !file.startsWith('apps/simulator/'))
      .flatMap((file) =>
        importsOf(file)
          .filter(
            (specifier) => testingEntries.includes(specifier) || specifier.includes('/testing/'),
          )
          .map((specifier) => `${file}: ${specifier}`),
      );
    expect(wrong).toEqual([]);
  });
});

describe("the queue's observations", () => {
  const queue = 'packages/queue/src';
  const isIn = (file: string, ...paths: string[]): boolean =>
    paths.some((path) => file.startsWith(`${queue}/${path}`));
  /** The folder table keeps these files from importing `queries`. */
  const others = sources.filter(
    (file) => isIn(file, '') && !isIn(file, 'observations/', 'queries/', 'queue-machine.ts'),
  );

  it('give no value to a rule, except for one that goes only into metrics', () => {
    const observations = sources
      .filter((file) => isIn(file, 'observations/'))
      .map(read)
      .join('');
    const returnsNothing = (name: string): boolean =>
      new RegExp(`^export function ${name}\\([^)]*\\): void \\{$`, 'm').test(observations);
    const imported = others
      .flatMap((file) => [...read(file).matchAll(/^import ([^;]*) from '[./]*observations\//gm)])
      .flatMap(([, clause = '']) => clause.match(/\w+/g) ?? []);
    // Capitalized names are types, constants and the classes that the state holds as `WriteOnly`.
    const functions = new Set(imported.filter((name) => /^[a-z]/.test(name) && name !== 'type'));
    expect([...functions].filter((name) => !returnsNothing(name))).toEqual([
      'findReadyTimeForMetrics',
    ]);
  });

  it('are held as WriteOnly by the replicated state', () => {
    const classes = findAll(
      /(?<=^export class )\w+/gm,
      sources.filter((file) => isIn(file, 'observations/')),
    )
      .map((found) => found.split(': ')[1])
      .join('|');
    const readableField = new RegExp(
      `: (?:${classes})\\b|^  (?:readonly )?#?\\w+ = new (?:${classes})\\b`,
      'gm',
    );
    expect(findAll(readableField, others)).toEqual([]);
  });

  it('leave the rules only the local values that the architecture page names', () => {
    const rules = sources.filter((file) =>
      isIn(file, 'commands/', 'lifecycle/', 'snapshot/', 'compat/'),
    );
    const local =
      /\b(?:dirtyBytes|dirtyCount|flushedThrough|cleanThrough|allLeases\.changes|isResultRead|supportedVersion|recentHashes)\b/g;
    const uses = findAll(local, rules).map((found) => found.replace(`${queue}/`, ''));
    expect([...new Set(uses)].toSorted()).toEqual([
      'commands/compare-states.ts: recentHashes',
      'commands/once.ts: isResultRead',
      'commands/raise-version.ts: supportedVersion',
      'lifecycle/lease.ts: isResultRead',
    ]);
  });
});

describe('the folder tables of the architecture page', () => {
  const found = read('docs/internals/architecture.md').matchAll(
    /^\| `(\S+\/src\S*)` .*\n.*\n((?:\|.*\n)+)/gm,
  );
  /** Each row names the folders of one layer. The highest layer comes first. */
  const tables = Array.from(found, ([, parent = '', body = '']) => ({
    parent,
    rows: body
      .trim()
      .split('\n')
      .map((row): string[] => row.split('|')[1]?.match(/[\w-]+/g) ?? []),
  }));

  /** Returns the folder of `parent` that contains a file, if there is one. */
  function folderOf(parent: string, file: string): string | undefined {
    const [first, second] = file.slice(parent.length + 1).split('/');
    return file.startsWith(`${parent}/`) && second !== undefined ? first : undefined;
  }

  const foldersOf = (parent: string) =>
    new Set(files.flatMap((file) => folderOf(parent, file) ?? []));

  it('cover every package that has several folders', () => {
    const missing = packages
      .map(({ folder }) => `${folder}/src`)
      .filter(
        (parent) => foldersOf(parent).size > 1 && !tables.some((each) => each.parent === parent),
      );
    expect(missing).toEqual([]);
  });

  it.each(tables)('list the folders of $parent, whose imports point down', ({ parent, rows }) => {
    expect(rows.flat().toSorted()).toEqual([...foldersOf(parent)].toSorted());
    const rowOf = (file: string) =>
      rows.findIndex((row) => row.includes(folderOf(parent, file) ?? ''));
    const isLoose = (file: string) => dirname(file) === parent;
    const upward = sources
      .filter((file) => rowOf(file) >= 0)
      .flatMap((file) => {
        const direct = importedBy(file);
        // A file outside the folders has no row, so everything that it leads to must be in a lower row.
        const indirect = new Set(direct.filter(isLoose));
        for (const other of indirect)
          if (isLoose(other)) for (const next of importedBy(other)) indirect.add(next);
        return [
          ...direct.filter((other) => rowOf(other) < rowOf(file)),
          ...[...indirect].filter((other) => rowOf(other) <= rowOf(file)),
        ]
          .filter((other) => rowOf(other) >= 0)
          .map((other) => `${file}: ${other}`);
      });
    expect(upward).toEqual([]);
  });
});

describe('versions', () => {
  it('pnpm has one version, wherever it is named', () => {
    const { packageManager = 'missing', scripts = {} } = manifest;
    expect(scripts['test']).toContain(packageManager);
    const elsewhere = files.filter((file) => !['CHANGELOG.md', 'pnpm-lock.yaml'].includes(file));
    const named = findAll(/pnpm@\d+\.\d+\.\d+/g, elsewhere);
    expect(named.filter((each) => !each.endsWith(packageManager))).toEqual([]);
  });

  it.each(packages)('$folder has the same version, engines and license as the root', (each) => {
    const { version, engines, license } = each.manifest;
    expect({ version, engines, license }).toEqual({
      version: manifest.version,
      engines: manifest.engines,
      license: manifest.license,
    });
  });

  it.each(packages)('$folder takes its dependencies from the catalog or the workspace', (each) => {
    const { dependencies, devDependencies } = each.manifest;
    const wrong = Object.entries({ ...dependencies, ...devDependencies }).filter(
      ([name, range]) => range !== (names.includes(name) ? 'workspace:*' : 'catalog:'),
    );
    expect(wrong).toEqual([]);
  });

  describe('the root, which npm reads to install from a git URL', () => {
    const rows = read('pnpm-workspace.yaml').matchAll(/^ {2}'?([^\s']+)'?: (\S+)$/gm);
    const catalog = new Map(Array.from(rows, ([, name, range]) => [name, range]));

    it('specifies the same versions as the catalog', () => {
      const wrong = Object.entries({
        ...manifest.dependencies,
        ...manifest.devDependencies,
      }).filter(([name, range]) => range.includes(':') || range !== (catalog.get(name) ?? range));
      expect(wrong).toEqual([]);
    });

    it('depends on what the packages inside it depend on', () => {
      const needed = ['apps/node', 'apps/cli', 'packages/client', 'packages/contract']
        .flatMap((folder) => Object.keys(readManifest(folder).dependencies ?? {}))
        .filter((name) => !names.includes(name));
      expect(new Set(Object.keys(manifest.dependencies ?? {}))).toEqual(new Set(needed));
    });
  });
});

describe('files', () => {
  it('the lockfile names no host', () => {
    const lockfiles = ['pnpm-lock.yaml', 'apps/node/test/e2e/libraries/pnpm-lock.yaml'];
    expect(findAll(/https?:\/\/[^\s'"]+/g, lockfiles)).toEqual([]);
  });

  it('no file contains a machine-specific path or a registry host', () => {
    const path = /(?<![\w.}*-])\/(?:work|root|home\/[a-z]\w*|Users\/\w+|tmp\/bash\w*)\/\S*/g;
    const host = /\bregistry\.[a-z\d-]+\.[a-z]{2,}\b/g;
    expect([...findAll(path, files), ...findAll(host, files)]).toEqual([]);
  });
});

describe('code', () => {
  it.each([
    ['a cast that silences the compiler', /\bas unknown as\b/g],
    ['a silenced compiler error', /@ts-(?:ignore|nocheck)\b/g],
    ['a silenced lint rule', /\b(?:oxlint|eslint)-disable\S*/g],
    ['an unfinished note', /\b(?:TODO|FIXME|XXX)\b/g],
    ['a wildcard export', /\bexport (?:type )?\*.*/g],
    ['a focused test', /\b(?:describe|it|test)\.only\b/g],
  ])('no file contains %s', (_what, pattern) => {
    expect(findAll(pattern, code)).toEqual([]);
  });

  it('no source expects a compiler error', () => {
    expect(findAll(/@ts-expect-error\b/g, sources)).toEqual([]);
  });

  it('nothing is imported dynamically where lint rules guard the imports', () => {
    const guarded = sources.filter((file) => /^packages\/(?:raft|queue)\//.test(file));
    expect(findAll(/\bimport\(|\brequire\(/g, guarded)).toEqual([]);
  });
});

describe('scenarios', () => {
  it('each one has a test, or a reason why it has none', () => {
    const printed = execFileSync(process.execPath, ['scripts/scenarios.mjs'], {
      cwd: root,
      encoding: 'utf8',
    });
    expect(printed).toMatch(/^\d+ of \d+ scenarios are tested/m);
  });
});
