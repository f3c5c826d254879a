import { RATE_LIMIT_MAX } from '@rrmq/contract';
import { durationText } from '@rrmq/contract/internal';
import type { Rate, TopicRate } from '@rrmq/queue/internal';

/** Quotes the value of an option for a POSIX shell. Returns a placeholder for a value that is unprintable. */
export function shellValue(text: string, placeholder: string): string {
  if (/[\p{C}\p{Zl}\p{Zp}]/u.test(text)) return `<${placeholder}>`;
  return /^[\w.:/@-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** Works like `shellValue`, but also returns a placeholder for a name that looks like an option. */
export const shellWord = (name: string, placeholder = 'topic'): string =>
  name.startsWith('-') ? `<${placeholder}>` : shellValue(name, placeholder);

export const formatNumber = (count: number): string =>
  String(count).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');

export const formatCount = (count: number, noun: string): string =>
  `${formatNumber(count)} ${noun}${count === 1 ? '' : 's'}`;

export const formatShare = (share: number): string => `${Math.round(share * 1000) / 10}%`;

const UNITS = [
  ['day', 86_400],
  ['hour', 3600],
  ['minute', 60],
  ['second', 1],
] as const;

/** Writes a duration in words, with its two largest units, such as `2 hours 12 minutes`. */
export function spellElapsed(ms: number): string {
  let seconds = Math.max(Math.ceil(ms / 1000), 1);
  const parts = UNITS.flatMap(([unit, size]) => {
    const count = Math.floor(seconds / size);
    seconds -= count * size;
    return count > 0 ? formatCount(count, unit) : [];
  });
  return parts.slice(0, 2).join(' ');
}

/** Rounds up to seconds, so that a time above a limit never reads as equal to that limit. */
export const formatElapsed = (ms: number): string => durationText(Math.ceil(ms / 1000) * 1000);

export const formatBytes = (bytes: number): string => `${formatNumber(Math.floor(bytes / 1e6))} MB`;

export const formatRate = ({ limit, periodMs, unit }: TopicRate): string =>
  `${limit}${unit === undefined ? '' : ` ${unit}`}/${durationText(periodMs).replaceAll(' ', '')}`;

export const formatDoubledRate = (rate: Rate): string =>
  formatRate({ ...rate, limit: Math.min(rate.limit * 2, RATE_LIMIT_MAX) });
