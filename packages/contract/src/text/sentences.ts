// Fits the messages of Node.js and of libraries into our own error messages.

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Appends a period unless `text` already ends a sentence. */
export const withPeriod = (text: string): string => (/[.!?…]$/.test(text) ? text : `${text}.`);

/** Capitalizes `text` and ends it with a period. A leading identifier such as `leaseMs` keeps its case. */
export const asSentence = (text: string): string =>
  withPeriod(/^[a-z]+(?:[ ,]|: |$)/.test(text) ? capitalize(text) : text);
