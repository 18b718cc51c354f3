import type { ProblemError } from '../../schemas/api/api.ts';
import type { Incremental } from '../../schemas/document/incremental.ts';
import { type Path, pathText, readSource } from '../../schemas/document/source.ts';
import type { ReadDocument } from '../cluster/index.ts';

/** Adds line and column to errors of the cluster's object, which does not have the text of the document. */
export function* withPositions(
  errors: readonly ProblemError[],
  { text, config }: ReadDocument,
): Incremental<readonly ProblemError[]> {
  const reading = yield* readSource(text);
  if (!reading.ok) return errors;
  const { keyAt, valueAt } = reading.source;
  const places = new Map(
    Object.values(config.groups)
      .flatMap(({ name, resources }): Path[] => [
        ['groups', name],
        ...['on', 'onStart', 'onStop'].map((key) => ['groups', name, key]),
        ...resources.map((_, index) => ['groups', name, 'resources', index]),
      ])
      .map((path) => [pathText(path), path]),
  );
  return errors.map((error) => {
    const path = error.line === undefined ? places.get(error.path) : undefined;
    return path === undefined ? error : { ...error, ...(path.length === 2 ? keyAt(path) : valueAt(path)) };
  });
}
