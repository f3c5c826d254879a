/** Returns the `code` of a system or library error. Avoids `instanceof`, because errors can come from different realms. */
export function codeOf(error: unknown): string | undefined {
  const code = (error as { readonly code?: unknown } | null | undefined)?.code;
  return typeof code === 'string' ? code : undefined;
}
