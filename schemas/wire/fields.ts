/** Field types that reports, replies and tasks share. */
import * as z from 'zod';
import { MAX_DETAIL_LENGTH, MAX_SPAN_MS } from '../limits.ts';

export const identifier = z.string().min(1).max(64);
export const text = z.string().max(MAX_DETAIL_LENGTH);
export const durationMs = z.int().nonnegative().max(MAX_SPAN_MS);
