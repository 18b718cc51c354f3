/** docs/reference/configuration.md: every key of the document, from the JSON Schema that editors are given. */
import { isDeepStrictEqual } from 'node:util';
import type { JSONSchema } from 'zod/v4/core';
import { durationPattern } from '../../schemas/duration.ts';
import { MAX_BODY_BYTES, MAX_NAME_LENGTH, MAX_VALUE_LENGTH, namePattern } from '../../schemas/limits.ts';
import { namesText } from '../../schemas/phrases.ts';
import { configurationJsonSchema } from '../write-json-schema.ts';

type Schema = JSONSchema.BaseSchema;

export interface Key {
  /** `groups.NAME.resources[].mount.fsck` */
  readonly path: string;
  /** The type of the value. */
  readonly shape: string;
  /** The default; undefined for a required key. */
  readonly otherwise: string | undefined;
  readonly required: boolean;
  readonly description: string;
}

/** All keys in document order, parents first. */
export function configurationKeys(): Key[] {
  return keysOf(configurationJsonSchema(), '');
}

function keysOf(schema: Schema, path: string): Key[] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, value]) => {
    const property = asSchema(value);
    const here = path === '' ? name : `${path}.${name}`;
    return [keyOf(here, property, schema.required?.includes(name) ?? false), ...inside(property, here)];
  });
}

function inside(schema: Schema, path: string): Key[] {
  return [
    ...alternativesOf(schema).flatMap((one) => inside(one, path)),
    ...(schema.type === 'object' ? keysOf(schema, path) : []),
    ...(schema.additionalProperties ? inside(asSchema(schema.additionalProperties), `${path}.NAME`) : []),
    ...(schema.items ? inside(asSchema(schema.items), `${path}[]`) : []),
  ];
}

/** The alternatives of a union. Those that only repeat an item of its list are omitted. */
function alternativesOf({ anyOf = [] }: Schema): Schema[] {
  const items = anyOf.flatMap((one) => (one.items ? (asSchema(one.items).anyOf ?? []) : []));
  return anyOf.filter((one) => !items.some((item) => isDeepStrictEqual(item, one)));
}

function keyOf(path: string, schema: Schema, required: boolean): Key {
  const [description = '', defaultText] = (schema.description ?? '').split(/(?:^|[.;])\s*default: /i);
  const value = schema.default === undefined ? undefined : `\`${JSON.stringify(schema.default).replaceAll('"', '')}\``;
  return {
    path,
    required,
    shape: shapeOf(schema),
    description: sentence(description),
    otherwise: value ?? defaultText,
  };
}

function sentence(text: string): string {
  if (text === '') return '';
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

function shapeOf(schema: Schema): string {
  if (schema.anyOf !== undefined) {
    const alternatives = alternativesOf(schema);
    const text = [...new Set(alternatives.map(variantOf))].join(', or ');
    return alternatives.length < schema.anyOf.length ? `one entry or a ${text}` : text;
  }
  if (schema.const !== undefined) return `\`${schema.const}\``;
  if (schema.enum !== undefined)
    return namesText(
      schema.enum.map((value) => `\`${value}\``),
      'or',
    );
  switch (schema.type) {
    case 'string':
      if (schema.pattern === durationPattern.source) return 'duration';
      if (schema.pattern === `^never$|${durationPattern.source}`) return 'duration, or `never`';
      if (schema.pattern === namePattern.source) return 'name';
      return schema.maxLength === undefined || schema.maxLength === MAX_VALUE_LENGTH
        ? 'text'
        : `text, at most ${schema.maxLength} characters`;
    case 'array':
      return `list${between(schema)}, each: ${schema.items ? shapeOf(asSchema(schema.items)) : 'anything'}`;
    case 'object':
      if (!schema.additionalProperties) return 'mapping with the keys below';
      return `mapping from NAME to: ${shapeOf(asSchema(schema.additionalProperties))}`;
    case 'integer':
    case 'number': {
      const { minimum, maximum } = schema;
      const kind = schema.type === 'integer' ? 'whole number' : 'number';
      return minimum === undefined || maximum === undefined ? kind : `${kind}, ${minimum} to ${maximum}`;
    }
    case 'boolean':
      return '`true` or `false`';
    case 'null':
      return 'nothing';
    default:
      throw new Error(`the reference cannot show this shape: ${JSON.stringify(schema)}`);
  }
}

/** One alternative of a union. A string shorthand is shown by its description. */
function variantOf(schema: Schema): string {
  return schema.type === 'string' && schema.description !== undefined ? schema.description : shapeOf(schema);
}

function between({ minItems, maxItems }: Schema): string {
  if (maxItems === undefined) return minItems === undefined ? '' : ` of at least ${minItems}`;
  return minItems === undefined ? ` of at most ${maxItems}` : ` of ${minItems} to ${maxItems}`;
}

function asSchema(schema: boolean | Schema | readonly Schema[] | readonly (boolean | Schema)[]): Schema {
  if (typeof schema === 'boolean' || Array.isArray(schema)) throw new Error('the reference knows schemas, not lists');
  return schema as Schema;
}

/** @returns the text of the page, ending with a line break. */
export function configurationReference(): string {
  return `${[HEAD, ...configurationKeys().map(section)].join('\n\n')}\n`;
}

const HEAD = `# Configuration reference

This page lists every key of the document. For explanations and examples, see [Configuration](../configuration.md).
\`npm run schema\` generates this page and the [JSON Schema for editors](../schema/config.v1.json).

- A **name** consists of lower-case letters, digits, \`-\`, \`_\` and \`.\`, beginning and ending with a letter or digit, at most ${MAX_NAME_LENGTH} characters.
- A **duration** is a number with its unit: \`250ms\`, \`5s\`, \`2m\`, \`1h30m\`. The unit names of systemd are accepted too: \`5 min\`, \`90 sec\`.
- A **text** is one line of at most ${MAX_VALUE_LENGTH} characters.
- The document is a UTF-8 or UTF-16 file of at most ${MAX_BODY_BYTES / 1024} KiB.
- Unknown keys are refused. Top-level keys that begin with \`x-\` are ignored, so you can define an anchor with
  \`x-common: &common\` and merge it with \`<<: *common\`.
- These spellings are also accepted: \`UUID="…"\` for a device, \`192.0.2.10/255.255.255.0\`, Pacemaker’s \`systemd:nginx\` and
  \`ocf:heartbeat:nginx\`, typographic quotes, and \`null\` for an omitted key.`;

/** Descriptions name a page by its path, because editors show them as plain text. */
function withLinks(text: string): string {
  return text.replaceAll(/\bdocs\/([\w/-]+\.md(?:#[\w-]+)?)/g, '[$1](../$1)');
}

function section({ path, shape, otherwise, required, description }: Key): string {
  const needed = required ? '; required' : '';
  const left = otherwise === undefined ? '' : `\n- **Default:** ${otherwise}`;
  return `## \`${path}\`\n\n- **Value:** ${shape}${needed}${left}\n\n${withLinks(description)}`;
}
