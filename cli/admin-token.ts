/** The administrator's token, for `holdfast serve` and for Cloudflare. A standby shares the token of its primary. */
import { randomBytes } from 'node:crypto';

export const MIN_TOKEN_LENGTH = 20;

/** `isGeneratedToken` in schemas/secrets.ts recognises this form. */
export const newAdminToken = (): string => randomBytes(32).toString('base64url');
