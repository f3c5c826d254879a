import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** @typedef {import('vitepress').DefaultTheme.SidebarItem} SidebarItem */

/**
 * @typedef {object} Settings What the build passes to the VitePress configuration.
 * @property {string} base
 * @property {string | undefined} repository
 * @property {SidebarItem[]} manual
 * @property {SidebarItem[]} api
 */

export const SITE = fileURLToPath(new URL('..', import.meta.url));
export const ROOT = join(SITE, '..');
/** The Markdown that VitePress reads. */
export const PAGES = join(SITE, 'out');
export const DIST = join(SITE, 'dist');
