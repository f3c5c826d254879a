/**
 * Returns the PEM blocks whose label ends with `label`, normalized to a form that OpenSSL can read. OpenSSL silently
 * skips a block that is indented, uses `\r` line endings or does not start on a new line. A block without an END line is
 * also returned, so that the parser can report the error.
 */
export function readPemBlocks(text: string, label: string): string[] {
  const block = /-----BEGIN ([\w ]+)-----[^]*?(?:-----END \1-----|(?=-----BEGIN )|$)/g;
  return [...text.matchAll(block)]
    .filter(([, found = '']) => found.endsWith(label))
    .map(([lines]) =>
      lines
        .trim()
        .split(/\r\n|[\r\n]/)
        .map((line) => line.trim())
        .join('\n'),
    );
}
