/** The web build uses `sha256.web.ts` instead of this file. */
import { hash } from 'node:crypto';

/** Returns the SHA-256 hash of a text's UTF-8 form, in base64. */
export const sha256 = (text: string): string => hash('sha256', text, 'base64');
