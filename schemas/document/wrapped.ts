/** Unwraps documents that a client has wrapped in JSON. */
import { parseJson } from '../json.ts';

/**
 * Extracts the document from a JSON string, as generated clients send it, or from a `GET config` response. Neither can
 * be mistaken for a document, which is a mapping with `cluster`.
 * @returns any other text unchanged.
 */
export function unwrappedDocument(text: string): string {
  if (!/^\s*["{]/.test(text)) return text;
  const value = parseJson(text);
  if (typeof value === 'string') return value;
  if (typeof value !== 'object' || value === null || 'cluster' in value || !('revision' in value)) return text;
  return 'document' in value && typeof value.document === 'string' ? value.document : text;
}
