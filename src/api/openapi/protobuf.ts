/**
 * Encodes OpenAPI v2 as protobuf: the message `openapi.v2.Document` of gnostic's OpenAPIv2.proto. Clients written in Go
 * request it, because they parse it faster. Only fields that our documents use are defined here. Values without a fixed
 * type (extensions, enumerations) are YAML text in that message; JSON is valid YAML.
 */
import { assert, getKey, type Int64 } from "#lib/base/index.ts";
import { WireWriter } from "#lib/protobuf/index.ts";
import type { OpenApiSchema } from "./dialect.ts";

export function encodeOpenApiV2(document: OpenApiSchema): Uint8Array {
  const out = new WireWriter();
  writeFields(out, DOCUMENT, document);
  return out.take();
}

/** Writes one field. Fields are written in reverse order, see WireWriter. */
type Write = (out: WireWriter, number: number, value: unknown) => void;

interface Message {
  /** The key is the name in JSON. The fields are in the order of their numbers. */
  readonly fields: Readonly<Record<string, readonly [number: number, Write]>>;
  /** Field number for members whose names begin with `x-`. */
  readonly extensions?: number;
}

function writeFields(out: WireWriter, { fields, extensions }: Message, object: OpenApiSchema): void {
  const names = Object.keys(object);
  const own = names.filter((name) => extensions !== undefined && name.startsWith("x-"));
  if (extensions !== undefined) {
    for (const name of own.toReversed()) named(any)(out, extensions, [name, object[name]]);
  }
  const unknown = names.find((name) => !getKey(fields, name) && !own.includes(name));
  assert(unknown === undefined, `OpenAPI v2 as protobuf has no field for ${unknown}`);
  for (const [name, [number, write]] of Object.entries(fields).toReversed()) {
    if (object[name] !== undefined) write(out, number, object[name]);
  }
}

const text: Write = (out, number, value) => out.text(number, value as string);
const double: Write = (out, number, value) => out.double(number, Number(value));
const integer: Write = (out, number, value) => out.int64(number, value as Int64);
const flag: Write = (out, number, value) => out.varint(number, value ? 1 : 0);
const any: Write = (out, number, value) => out.block(number, () => out.text(2, JSON.stringify(value)));

const message =
  (of: Message): Write =>
  (out, number, value) =>
    out.block(number, () => writeFields(out, of, value as OpenApiSchema));

const list =
  (element: Write): Write =>
  (out, number, value) => {
    for (const each of (value as readonly unknown[]).toReversed()) element(out, number, each);
  };

/** Returns a writer for a message with the single field `inner`. The format also encodes alternatives in this way. */
const wrapped =
  (inner: number, write: Write): Write =>
  (out, number, value) =>
    out.block(number, () => write(out, inner, value));

/** Returns a writer for an entry `[name, value]` of a map. */
const named =
  (write: Write): Write =>
  (out, number, entry) => {
    const [name, value] = entry as readonly [string, unknown];
    out.block(number, () => {
      write(out, 2, value);
      out.text(1, name);
    });
  };

/** Returns a writer for a map: a message whose field `inner` is a list of entries. */
const map = (inner: number, write: Write): Write => {
  const entries = wrapped(inner, list(named(write)));
  return (out, number, value) => entries(out, number, Object.entries(value as OpenApiSchema));
};

const texts = list(text);

const SCHEMA: Message = {
  fields: {
    $ref: [1, text],
    format: [2, text],
    title: [3, text],
    description: [4, text],
    default: [5, any],
    multipleOf: [6, double],
    maximum: [7, double],
    exclusiveMaximum: [8, flag],
    minimum: [9, double],
    exclusiveMinimum: [10, flag],
    maxLength: [11, integer],
    minLength: [12, integer],
    pattern: [13, text],
    maxItems: [14, integer],
    minItems: [15, integer],
    maxProperties: [17, integer],
    minProperties: [18, integer],
    required: [19, texts],
    enum: [20, list(any)],
    additionalProperties: [21, schemaOrFlag],
    type: [22, wrapped(1, text)],
    items: [23, wrapped(1, schema)],
    properties: [25, map(1, schema)],
    externalDocs: [29, message({ fields: { description: [1, text], url: [2, text] } })],
    example: [30, any],
  },
  extensions: 31,
};

/** A function declaration, because schemas are recursive. */
function schema(out: WireWriter, number: number, value: unknown): void {
  message(SCHEMA)(out, number, value);
}

function schemaOrFlag(out: WireWriter, number: number, value: unknown): void {
  const write = typeof value === "boolean" ? wrapped(2, flag) : wrapped(1, schema);
  write(out, number, value);
}

const INFO: Message = { fields: { title: [1, text], version: [2, text] } };
const REFERENCE: Message = { fields: { $ref: [1, text] } };
const BODY: Message = {
  fields: { name: [2, text], in: [3, text], required: [4, flag], schema: [5, schema] },
};
const QUERY: Message = {
  fields: { in: [2, text], description: [3, text], name: [4, text], type: [6, text], uniqueItems: [20, flag] },
};
const PATH: Message = {
  fields: {
    required: [1, flag],
    in: [2, text],
    description: [3, text],
    name: [4, text],
    type: [5, text],
    uniqueItems: [19, flag],
  },
};

const parameter: Write = (out, number, value) => {
  const forms: Readonly<Record<string, Write>> = {
    body: wrapped(1, message(BODY)),
    query: wrapped(2, wrapped(3, message(QUERY))),
    path: wrapped(2, wrapped(4, message(PATH))),
  };
  forms[String((value as OpenApiSchema)["in"])]!(out, number, value);
};
const parameterItem: Write = (out, number, value) => {
  const write = "$ref" in (value as OpenApiSchema) ? wrapped(2, message(REFERENCE)) : wrapped(1, parameter);
  write(out, number, value);
};

const RESPONSE: Message = { fields: { description: [1, text], schema: [2, wrapped(1, schema)] } };
const response = wrapped(1, message(RESPONSE));

const OPERATION: Message = {
  fields: {
    tags: [1, texts],
    operationId: [5, text],
    produces: [6, texts],
    consumes: [7, texts],
    parameters: [8, list(parameterItem)],
    responses: [9, map(1, response)],
    schemes: [10, texts],
  },
  extensions: 13,
};
const operation = message(OPERATION);

const PATH_ITEM: Message = {
  fields: {
    get: [2, operation],
    put: [3, operation],
    post: [4, operation],
    delete: [5, operation],
    options: [6, operation],
    head: [7, operation],
    patch: [8, operation],
    parameters: [9, list(parameterItem)],
  },
};

const API_KEY: Message = { fields: { type: [1, text], name: [2, text], in: [3, text] } };

const DOCUMENT: Message = {
  fields: {
    swagger: [1, text],
    info: [2, message(INFO)],
    paths: [8, map(2, message(PATH_ITEM))],
    definitions: [9, map(1, schema)],
    parameters: [10, map(1, parameter)],
    security: [12, list(map(1, wrapped(1, texts)))],
    securityDefinitions: [13, map(1, wrapped(2, message(API_KEY)))],
  },
};
