/**
 * Definitions of functions, methods and operators by signature, in the notation of CEL's documentation. A name can have
 * several signatures (overloads). The types of the arguments choose the overload, or their values if the type is `dyn`.
 */
import { assert, lookupTable } from "#lib/base/index.ts";
import {
  boolType,
  bytesType,
  type CelType,
  doubleType,
  durationType,
  dynType,
  intType,
  listType,
  mapType,
  nullType,
  opaqueType,
  optionalType,
  stringType,
  timestampType,
  uintType,
} from "./types.ts";
import { Duration, MapValue, OpaqueValue, Optional, Timestamp, TypeValue, Uint, type CelValue } from "./values.ts";

/** Takes the signature's parameters, followed by the budget. */
type Implementation = (...args: never[]) => CelValue;

export interface Overload {
  readonly name: string;
  /** A method is called on its first parameter: `text.contains(part)`. */
  readonly isMethod: boolean;
  readonly params: readonly CelType[];
  readonly result: CelType;
  /** A type test for each parameter. It does not check list and map elements. */
  readonly accepts: readonly ((value: CelValue) => boolean)[];
  readonly call: (...args: readonly unknown[]) => CelValue;
}

/** Defines a function by a signature such as `size(string): int`, `math.abs(int): int` or `_+_(int, int): int`. */
export function globalOverload(signature: string, implementation: Implementation): Overload {
  const [, name, params, result] = /^(\S+?)\((.*)\): (.+)$/.exec(signature) ?? [];
  assert(name !== undefined && params !== undefined && result !== undefined, `no signature: ${signature}`);
  return overload(name, false, splitTypes(params), result, implementation);
}

/** Defines a method by a signature such as `string.contains(string): bool`. */
export function memberOverload(signature: string, implementation: Implementation): Overload {
  const [, receiver, name, params, result] = /^(.+?)\.(\w+)\((.*)\): (.+)$/.exec(signature) ?? [];
  assert(receiver && name && params !== undefined && result, `no signature: ${signature}`);
  return overload(name, true, [receiver, ...splitTypes(params)], result, implementation);
}

function overload(
  name: string,
  isMethod: boolean,
  paramTexts: readonly string[],
  result: string,
  implementation: Implementation,
): Overload {
  const params = paramTexts.map(readType);
  const call = implementation as Overload["call"];
  return { name, isMethod, params, result: readType(result), accepts: params.map(acceptor), call };
}

/** Splits at commas outside parentheses. */
function splitTypes(text: string): readonly string[] {
  const parts: string[] = [];
  let depth = 0;
  let start = 0;
  for (let at = 0; at <= text.length; at++) {
    if (text[at] === "(") depth++;
    else if (text[at] === ")") depth--;
    else if (depth === 0 && (text[at] === "," || at === text.length)) {
      parts.push(text.slice(start, at).trim());
      start = at + 1;
    }
  }
  return parts.filter((part) => part !== "");
}

const named = lookupTable<CelType>({
  dyn: dynType,
  null: nullType,
  bool: boolType,
  int: intType,
  uint: uintType,
  double: doubleType,
  string: stringType,
  bytes: bytesType,
  timestamp: timestampType,
  duration: durationType,
});

/** A single capital letter is a type parameter. Names other than CEL's types are types of a library. */
function readType(text: string): CelType {
  const [, outer, inner = ""] = /^(\w+)\((.*)\)$/.exec(text) ?? [];
  const [first = dynType, second = dynType] = splitTypes(inner).map(readType);
  switch (outer) {
    case "list":
      return listType(first);
    case "map":
      return mapType(first, second);
    case "optional":
      return optionalType(first);
    case "type":
      return { kind: "type", of: first };
  }
  if (/^[A-Z]$/.test(text)) return { kind: "parameter", name: text };
  return named[text] ?? opaqueType(text);
}

const scalarAcceptors = new Map<CelType, (value: CelValue) => boolean>([
  [nullType, (value) => value === null],
  [boolType, (value) => typeof value === "boolean"],
  [intType, (value) => typeof value === "bigint"],
  [uintType, (value) => value instanceof Uint],
  [doubleType, (value) => typeof value === "number"],
  [stringType, (value) => typeof value === "string"],
  [bytesType, (value) => value instanceof Uint8Array],
  [timestampType, (value) => value instanceof Timestamp],
  [durationType, (value) => value instanceof Duration],
]);

function acceptor(type: CelType): (value: CelValue) => boolean {
  switch (type.kind) {
    case "dyn":
    case "parameter":
    case "object":
      return () => true;
    case "list":
      return (value) => Array.isArray(value);
    case "map":
      return (value) => value instanceof MapValue;
    case "optional": {
      const inner = acceptor(type.element);
      return (value) => value instanceof Optional && (value.value === undefined || inner(value.value));
    }
    case "type":
      return (value) => value instanceof TypeValue;
    case "simple":
      return scalarAcceptors.get(type) ?? ((value) => value instanceof OpaqueValue && value.typeName === type.name);
  }
}

/** An environment's functions and methods, by name. */
export class FunctionTable {
  readonly #functions = new Map<string, Overload[]>();
  readonly #methods = new Map<string, Overload[]>();

  constructor(libraries: readonly (readonly Overload[])[]) {
    for (const each of libraries.flat()) {
      const table = each.isMethod ? this.#methods : this.#functions;
      const known = table.get(each.name);
      if (known) known.push(each);
      else table.set(each.name, [each]);
    }
  }

  functions(name: string): readonly Overload[] | undefined {
    return this.#functions.get(name);
  }

  methods(name: string): readonly Overload[] | undefined {
    return this.#methods.get(name);
  }
}
