// Derives a release's public addresses from the repository's URL, so that no file needs to name them.
import { posix } from 'node:path';
import { run } from '../packing/commands.mjs';

/**
 * Runs Git in the repository, and returns its output.
 * @param {string[]} args
 * @returns {string}
 */
export const git = (...args) => run('git', args);

/**
 * Returns the repository's web address, without any credentials that the remote contains.
 * @param {string | undefined} given Defaults to the remote `origin`.
 * @returns {string}
 */
export function findRepository(given) {
  const hasOrigin = git('remote').split('\n').includes('origin');
  const remote = given ?? (hasOrigin ? git('remote', 'get-url', 'origin') : '');
  const text = remote.replace(/^git\+/, '').replace(/^[\w.-]+@([\w.-]+):\/?/, 'ssh://$1/');
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !['https:', 'ssh:'].includes(url.protocol)) {
    throw new Error('Provenance needs a public repository. Pass its URL with --repository.');
  }
  const host = url.protocol === 'ssh:' ? url.hostname : url.host;
  return `https://${host}${url.pathname.replace(/(?:\.git)?\/?$/, '')}`;
}

/**
 * Returns the name under which the release workflow publishes the container image.
 * @param {string} repository
 * @returns {string}
 */
export const toImageName = (repository) => `ghcr.io${new URL(repository).pathname.toLowerCase()}`;

/**
 * Points a README's relative links to the release's tag, because a registry shows the README without the other files.
 * @param {string} readme
 * @param {string} folder The README's folder in the repository.
 * @param {{ version: string, repository: string }} release
 * @returns {string}
 */
export function resolveLinks(readme, folder, { version, repository }) {
  /** @type {(link: string, label: string, path: string) => string} */
  const resolve = (_link, label, path) => {
    const view = label.startsWith('!') ? 'raw' : 'blob';
    return `${label}(${repository}/${view}/v${version}/${posix.join(folder, path)})`;
  };
  return readme
    .split(/(^```[^]*?^```$)/m)
    .map((part, index) =>
      index % 2 === 1
        ? part
        : part.replaceAll(/(!?\[[^\]]*\])\((?![a-z]+:|#)([^)\s]+)\)/g, resolve),
    )
    .join('');
}
