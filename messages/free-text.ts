/** Display helpers for free text, which assume no wording. */

/** Reformats the ISO 8601 timestamps inside a text. */
export function withTimestamps(text: string, format: (at: string) => string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, format);
}
