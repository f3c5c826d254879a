// The notation for sizes that users type into the CLI and the dashboard. The HTTP API takes bytes.

/** Binary units come first, so that `sizeText` prefers them. */
const UNITS = Object.entries({
  TiB: 1024 ** 4,
  GiB: 1024 ** 3,
  MiB: 1024 ** 2,
  TB: 1e12,
  GB: 1e9,
  MB: 1e6,
  KiB: 1024,
  KB: 1e3,
  B: 1,
});

/** Parses a size such as `500`, `64 KiB` or `1.5GB` into bytes. Returns `undefined` if the text is not a size. */
export function readSize(text: string): number | undefined {
  const [, number, name = ''] = /^(\d+(?:\.\d+)?) *([a-z]*)$/.exec(text.trim().toLowerCase()) ?? [];
  const [, unitBytes] = UNITS.find(([unit]) => unit.toLowerCase() === (name || 'b')) ?? [];
  const bytes = Math.round(Number(number) * Number(unitBytes));
  return bytes >= 1 && Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Formats a size without rounding, in a form that `readSize` accepts. */
export function sizeText(bytes: number): string {
  const [unit, unitBytes] = UNITS.find(([, each]) => bytes % each === 0) ?? ['B', 1];
  return `${bytes / unitBytes} ${unit}`;
}

const BINARY_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** Formats a size for display in binary units, such as `1.5 MiB`. */
export function formatBytes(bytes: number): string {
  const power = Math.min(BINARY_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${power === 0 ? value : value.toFixed(1)} ${BINARY_UNITS[power]}`;
}
