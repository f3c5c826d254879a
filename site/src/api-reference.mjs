// Generates the TypeScript API reference from the types and docstrings of the packages that applications use.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Application, Comment, Converter, ReflectionKind } from 'typedoc';
import { PAGES, ROOT, SITE } from './folders.mjs';

/** @import { ProjectReflection } from 'typedoc' */
/** @import { SidebarItem } from './folders.mjs' */

/** The source folder of each module, by the name that applications import. */
const MODULES = {
  '@rrmq/client': 'packages/client/src',
  'rrmq/embedded': 'apps/node/src/embedded',
  '@rrmq/nestjs': 'packages/nestjs/src',
  '@rrmq/outbox': 'packages/outbox/src',
};

const INTRODUCTION = `# TypeScript API

These pages are generated from the types of the [supported exports](/reference/stability.md#exports). Start with
[\`connect\`](./@rrmq/client/functions/connect.md), which returns the [client](./@rrmq/client/interfaces/RrmqClient.md), and with
[\`Topic\`](./@rrmq/client/interfaces/Topic.md). For examples, see the [JavaScript SDK](/reference/sdk.md).

${Object.keys(MODULES)
  .map((name) => `- [${name}](./${name}/index.md)`)
  .join('\n')}
`;

/**
 * Gives a module the name that applications import, and removes the members that they cannot use.
 * @param {ProjectReflection} project
 * @param {string} name
 * @param {string} folder
 * @returns {void}
 */
function tidyModule(project, name, folder) {
  const module = project.children?.find((each) => each.name === folder);
  if (module === undefined) throw new Error(`TypeDoc found no module in ${folder}.`);
  module.name = name;
  // Members such as [SCHEMA] have private symbols as their keys.
  const removed = (module.children ?? [])
    .flatMap((child) => child.children ?? [])
    .filter((member) => /^\[[A-Z_]+\]$/.test(member.name));
  for (const each of removed) project.removeReflection(each);
}

/**
 * Writes the pages, and returns their sidebar.
 * @returns {Promise<SidebarItem[]>}
 */
export async function writeApiReference() {
  const out = join(PAGES, 'api');
  const options = {
    name: 'TypeScript API',
    entryPoints: Object.values(MODULES).map((folder) => join(ROOT, folder, 'index.ts')),
    tsconfig: join(SITE, 'tsconfig.api.json'),
    plugin: ['typedoc-plugin-markdown', 'typedoc-vitepress-theme'],
    out,
    docsRoot: PAGES,
    readme: 'none',
    // `pnpm check` checks the types, with a newer compiler than TypeDoc supports.
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    validation: { notExported: false },
    hideBreadcrumbs: true,
    useCodeBlocks: true,
    expandObjects: true,
    parametersFormat: 'table',
    interfacePropertiesFormat: 'table',
    classPropertiesFormat: 'table',
    typeAliasPropertiesFormat: 'table',
    typeDeclarationFormat: 'table',
    tableColumnSettings: {
      hideDefaults: true,
      hideValues: true,
      hideInherited: true,
      hideOverrides: true,
      hideModifiers: true,
    },
  };
  const typedoc = await Application.bootstrapWithPlugins(options);
  // Many types are aliases for an inferred type, so show their fields instead of that type's name.
  typedoc.converter.on(Converter.EVENT_CREATE_DECLARATION, (_context, declaration) => {
    if (!declaration.kindOf(ReflectionKind.TypeAlias) || declaration.typeParameters) return;
    (declaration.comment ??= new Comment()).modifierTags.add('@useDeclaredType');
  });
  typedoc.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const [name, folder] of Object.entries(MODULES)) tidyModule(project, name, folder);
  });
  const project = await typedoc.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the packages.');
  await typedoc.generateOutputs(project);
  writeFileSync(join(out, 'index.md'), INTRODUCTION);
  const sidebar = readFileSync(join(out, 'typedoc-sidebar.json'), 'utf8');
  // TypeDoc nests `rrmq/embedded` under an item for `rrmq`, which has no page.
  const modules = /** @type {SidebarItem[]} */ (JSON.parse(sidebar)).flatMap((item) =>
    item.link === undefined ? (item.items ?? []) : [item],
  );
  return Object.keys(MODULES).map((name, index) => ({
    ...modules.find(({ link }) => link === `/api/${name}/`),
    text: name,
    collapsed: index > 0,
  }));
}
