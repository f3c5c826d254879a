// Formats the numbers of the generated tables.
import { sizeText } from '../../packages/contract/src/text/sizes.ts';

const DAY_MS = 86_400_000;
const TIME_UNITS = Object.entries({
  year: 365 * DAY_MS,
  day: DAY_MS,
  hour: 3_600_000,
  minute: 60_000,
  second: 1000,
});

export const count = (value: number): string => value.toLocaleString('en');

export function size(bytes: number): string {
  if (bytes % 1024 !== 0) return `${count(bytes)} bytes`;
  return sizeText(bytes).replace(/\d+/, (digits) => count(Number(digits)));
}

export function duration(ms: number): string {
  if (ms === 0) return '0';
  const [unit, unitMs] = TIME_UNITS.find(([, each]) => ms % each === 0) ?? [];
  if (unitMs === undefined) return `${count(ms)} ms`;
  return `${ms / unitMs} ${unit}${ms === unitMs ? '' : 's'}`;
}
