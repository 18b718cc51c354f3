/** Compares JSON Schemas of two versions, as zod generates them. Conservative: a changed `pattern` counts as a difference. */

export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly propertyNames?: Schema;
  readonly required?: readonly string[];
  readonly items?: Schema | boolean;
  readonly prefixItems?: readonly Schema[];
  readonly [keyword: string]: unknown;
}

const LOWER_BOUNDS = ['minimum', 'exclusiveMinimum', 'minLength', 'minItems', 'minProperties'];
const UPPER_BOUNDS = ['maximum', 'exclusiveMaximum', 'maxLength', 'maxItems', 'maxProperties'];

/** The document with each `$ref` replaced by its target. It must have no recursive schema. */
export function dereferenced<Document>(document: Document): Document {
  const target = (ref: string) =>
    ref
      .split('/')
      .slice(1)
      .reduce((parent: unknown, key) => (parent as Schema)[key], document);
  return JSON.parse(
    JSON.stringify(document, (_, value) => (typeof value?.$ref === 'string' ? target(value.$ref) : value)),
  );
}

/** The members of a union; any other schema is its own only member. */
function alternatives(schema: Schema): readonly Schema[] {
  const { anyOf, oneOf, ...common } = schema;
  const members = anyOf ?? oneOf ?? (Array.isArray(schema.type) ? schema.type.map((type) => ({ type })) : undefined);
  return members?.flatMap((member) => alternatives({ ...common, ...member })) ?? [schema];
}

const valuesOf = (schema: Schema) => ('const' in schema ? [schema.const] : schema.enum);
const asSchema = (schema: Schema | boolean | undefined): Schema => (typeof schema === 'object' ? schema : {});

/**
 * @param unknownFields whether `reader` may drop a field of `writer` that it does not know. A strict object rejects one in either case.
 * @returns what `writer` allows and `reader` rejects, each with its path.
 */
export function rejections(
  writer: Schema,
  reader: Schema,
  unknownFields: 'dropped' | 'forbidden',
  path = '',
): string[] {
  return alternatives(writer).flatMap((written) => {
    const results = alternatives(reader)
      .filter(
        ({ type }) => type === undefined || type === written.type || (type === 'number' && written.type === 'integer'),
      )
      .map((read) => [...ofValue(written, read, path), ...ofChildren(written, read, unknownFields, path)]);
    return results.toSorted((a, b) => a.length - b.length)[0] ?? [`${path}: type ${written.type}`];
  });
}

function ofValue(written: Schema, read: Schema, path: string): string[] {
  const [values, allowed] = [valuesOf(written), valuesOf(read)];
  if (allowed !== undefined)
    return (
      values?.filter((value) => !allowed.includes(value)).map((value) => `${path}: value ${value}`) ?? [`${path}: enum`]
    );
  if (values !== undefined) return [];
  return [
    ...LOWER_BOUNDS.filter((key) => Number(read[key]) > Number(written[key] ?? -Infinity)),
    ...UPPER_BOUNDS.filter((key) => Number(read[key]) < Number(written[key] ?? Infinity)),
    ...(read.pattern === undefined || read.pattern === written.pattern ? [] : ['pattern']),
  ].map((keyword) => `${path}: ${keyword}`);
}

function ofChildren(written: Schema, read: Schema, unknownFields: 'dropped' | 'forbidden', path: string): string[] {
  const below = (step: string, one: Schema | boolean | undefined, other: Schema | boolean | undefined) =>
    typeof one === 'object' ? rejections(one, asSchema(other), unknownFields, `${path}${step}`) : [];
  const mayDrop = unknownFields === 'dropped' && read.additionalProperties !== false;
  return [
    ...(read.required ?? [])
      .filter((key) => written.required?.includes(key) !== true)
      .map((key) => `${path}.${key}: required`),
    ...Object.entries(written.properties ?? {}).flatMap(([key, field]) => {
      const known = read.properties?.[key];
      if (known !== undefined) return below(`.${key}`, field, known);
      return mayDrop ? [] : [`${path}.${key}: unknown`];
    }),
    ...below('.*', written.additionalProperties, read.additionalProperties),
    ...below('.(key)', written.propertyNames, read.propertyNames),
    ...below('[]', written.items, read.items),
    ...(written.prefixItems ?? []).flatMap((item, index) => below(`[${index}]`, item, read.prefixItems?.[index])),
  ];
}

/** Each field at any depth, as `PATH: TYPE`, and also as `PATH: required` if it is required. */
export function fieldsOf(schema: Schema, path = ''): string[] {
  return alternatives(schema).flatMap(({ type, required = [], properties = {}, additionalProperties, items }) => [
    `${path}: ${type}`,
    ...required.map((key) => `${path}.${key}: required`),
    ...Object.entries(properties).flatMap(([key, field]) => fieldsOf(field, `${path}.${key}`)),
    ...(typeof additionalProperties === 'object' ? fieldsOf(additionalProperties, `${path}.*`) : []),
    ...(typeof items === 'object' ? fieldsOf(items, `${path}[]`) : []),
  ]);
}
