import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A file in a private directory, for a `using` declaration. */
export function temporaryFile(content: string) {
  const dir = mkdtempSync(join(tmpdir(), 'holdfast-deploy-'));
  const path = join(dir, 'data.json');
  writeFileSync(path, content);
  return { path, [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
}
