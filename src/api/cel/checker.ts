/**
 * Resolves names, determines types and collects type errors. Messages are the same as cel-go's, because clients see
 * them when a policy or schema is rejected.
 */
import { lookupTable } from "#lib/base/index.ts";
import type { CallExpr, Expr, MacroExpr, SelectExpr, StructExpr } from "./ast.ts";
import type { CelEnvironment, StructDeclaration } from "./environment.ts";
import { EvaluationError, type CelIssue } from "./errors.ts";
import type { Overload } from "./functions.ts";
import { unescapeName } from "./names.ts";
import {
  boolType,
  bytesType,
  type CelType,
  doubleType,
  dynType,
  formatType,
  intType,
  isAssignable,
  joinTypes,
  listType,
  mapType,
  nullType,
  opaqueType,
  optionalType,
  stringType,
  substituteTypeParameters,
  timestampType,
  durationType,
  uintType,
  unboundType,
} from "./types.ts";
import { CostBudget, type CelScalar, TypeValue, Uint } from "./values.ts";

/** What the evaluator needs from the checker besides the tree. */
export interface CheckedExpr {
  readonly type: CelType;
  readonly issues: readonly CelIssue[];
  readonly overloads: ReadonlyMap<CallExpr, readonly Overload[]>;
  /**
   * The variable or type that each identifier or selection refers to. A name can contain dots, as in
   * `google.protobuf.Duration`.
   */
  readonly references: ReadonlyMap<Expr, CelReference>;
  readonly structs: ReadonlyMap<StructExpr, StructDeclaration>;
  /** The slot of the first name that each macro binds. A second name uses the next slot. */
  readonly slots: ReadonlyMap<MacroExpr, number>;
  /** The `sortBy` calls whose keys are `dyn`, for which upstream charges less. */
  readonly untypedSorts: ReadonlySet<MacroExpr>;
}

export type CelReference =
  | { readonly kind: "variable"; readonly name: string }
  | { readonly kind: "type"; readonly value: TypeValue }
  | { readonly kind: "local"; readonly slot: number };

const types = lookupTable<CelType>({
  bool: boolType,
  int: intType,
  uint: uintType,
  double: doubleType,
  string: stringType,
  bytes: bytesType,
  null_type: nullType,
  list: listType(dynType),
  map: mapType(dynType, dynType),
  type: { kind: "type", of: dynType },
  optional_type: optionalType(dynType),
  "google.protobuf.Timestamp": timestampType,
  "google.protobuf.Duration": durationType,
  // `net.IP` is the only library type that expressions can name, as in `type(x) == net.IP`.
  "net.IP": opaqueType("net.IP"),
});

/** Functions whose first or last argument is checked at compile time if it is a literal. */
const literalArguments = lookupTable<"last" | "first">({
  matches: "last",
  duration: "last",
  timestamp: "last",
  find: "first",
  findAll: "first",
});

/** `nodeTypes` is filled with the type of each node. Programs do not need it, so it is not part of the result. */
export function typeCheck(expr: Expr, environment: CelEnvironment, nodeTypes?: Map<Expr, CelType>): CheckedExpr {
  return new Checker(environment, nodeTypes).run(expr);
}

interface Local {
  readonly name: string;
  readonly type: CelType;
}

class Checker {
  readonly #environment: CelEnvironment;
  readonly #nodeTypes: Map<Expr, CelType> | undefined;
  readonly #issues: CelIssue[] = [];
  readonly #overloads = new Map<CallExpr, readonly Overload[]>();
  readonly #references = new Map<Expr, CelReference>();
  readonly #structs = new Map<StructExpr, StructDeclaration>();
  readonly #slots = new Map<MacroExpr, number>();
  readonly #untypedSorts = new Set<MacroExpr>();
  /** Names bound by the macros around the current node, innermost last. */
  readonly #locals: Local[] = [];
  /** Whether lists and maps may have elements of different types, as in the arguments of `format`. */
  #allowsMixedTypes = false;

  constructor(environment: CelEnvironment, nodeTypes: Map<Expr, CelType> | undefined) {
    this.#environment = environment;
    this.#nodeTypes = nodeTypes;
  }

  run(expr: Expr): CheckedExpr {
    const type = this.#check(expr);
    return {
      type,
      issues: this.#issues,
      overloads: this.#overloads,
      references: this.#references,
      structs: this.#structs,
      slots: this.#slots,
      untypedSorts: this.#untypedSorts,
    };
  }

  #check(expr: Expr): CelType {
    const type = this.#typeOf(expr);
    this.#nodeTypes?.set(expr, type);
    return type;
  }

  #typeOf(expr: Expr): CelType {
    switch (expr.kind) {
      case "literal":
        return literalType(expr.value);
      case "identifier":
        return this.#reference(expr, expr.name) ?? this.#undeclared(expr.at, expr.name);
      case "select":
        return this.#select(expr);
      case "call":
        return this.#call(expr);
      case "conditional": {
        const condition = this.#check(expr.condition);
        const yes = this.#check(expr.yes);
        const no = this.#check(expr.no);
        const fits = isAssignable(boolType, condition, new Map()) && isAssignable(yes, no, new Map());
        return fits ? joinTypes(yes, no) : this.#noOverload(expr.at, "_?_:_", undefined, [condition, yes, no]);
      }
      case "logical":
        return this.#logical(expr.at, expr.operator, expr.operands);
      case "list":
        return listType(this.#common(expr.elements.map((each) => [each.value, this.#element(each)])));
      case "map": {
        const keys = expr.entries.map(({ key }) => [key, this.#check(key)] as const);
        const values = expr.entries.map((each) => [each.value, this.#element(each)] as const);
        return mapType(this.#common(keys), this.#common(values));
      }
      case "struct":
        return this.#struct(expr);
      case "macro":
        return this.#macro(expr);
    }
  }

  /** Resolves a name, which can contain dots. Returns undefined if nothing has this name. */
  #reference(expr: Expr, name: string): CelType | undefined {
    const slot = this.#locals.findLastIndex((local) => local.name === name);
    if (slot >= 0) {
      this.#references.set(expr, { kind: "local", slot });
      return this.#locals[slot]!.type;
    }
    const { variables } = this.#environment;
    if (Object.hasOwn(variables, name)) {
      this.#references.set(expr, { kind: "variable", name });
      return variables[name];
    }
    if (!Object.hasOwn(types, name)) return undefined;
    this.#references.set(expr, { kind: "type", value: new TypeValue(name) });
    return { kind: "type", of: types[name]! };
  }

  #select(expr: SelectExpr): CelType {
    const name = expr.mode === "value" ? this.#qualifiedName(expr) : undefined;
    const named = name === undefined ? undefined : this.#reference(expr, name);
    if (named) return named;
    const operand = this.#check(expr.operand);
    const isOptional = operand.kind === "optional";
    const field = this.#field(isOptional ? operand.element : operand, expr);
    if (expr.mode === "test") return boolType;
    return isOptional || expr.mode === "optional" ? optionalType(field) : field;
  }

  #field(of: CelType, { at, field }: SelectExpr): CelType {
    switch (of.kind) {
      case "dyn":
        return dynType;
      case "map":
        return of.value;
      case "object":
        return of.field(unescapeName(field)) ?? this.#report(at, `undefined field '${field}'`);
      default:
        return this.#report(at, `type '${formatType(of)}' does not support field selection`);
    }
  }

  /** Returns `a.b.c` as one name. Returns undefined if `a` is bound by a macro or the expression is something else. */
  #qualifiedName(expr: Expr): string | undefined {
    if (expr.kind === "identifier") {
      return this.#locals.some(({ name }) => name === expr.name) ? undefined : expr.name;
    }
    if (expr.kind !== "select" || expr.mode !== "value") return undefined;
    const operand = this.#qualifiedName(expr.operand);
    return operand === undefined ? undefined : `${operand}.${expr.field}`;
  }

  #call(expr: CallExpr): CelType {
    const { target, name } = expr;
    const prefix = target && this.#qualifiedName(target);
    const inNamespace = prefix === undefined ? undefined : this.#environment.functions.functions(`${prefix}.${name}`);
    if (inNamespace) return this.#resolve(expr, inNamespace, `${prefix}.${name}`, undefined);
    const { functions } = this.#environment;
    const receiver = target && this.#check(target);
    const overloads = target ? functions.methods(name) : functions.functions(name);
    if (overloads) return this.#resolve(expr, overloads, name, receiver);
    for (const arg of expr.args) this.#check(arg);
    return this.#undeclared(expr.at, name);
  }

  #resolve(expr: CallExpr, overloads: readonly Overload[], name: string, receiver: CelType | undefined): CelType {
    const allowedBefore = this.#allowsMixedTypes;
    this.#allowsMixedTypes ||= name === "format";
    const args = expr.args.map((arg) => this.#check(arg));
    this.#allowsMixedTypes = allowedBefore;
    const given = receiver ? [receiver, ...args] : args;
    const fitting: Overload[] = [];
    let result: CelType | undefined;
    for (const each of overloads) {
      const bindings = new Map<string, CelType>();
      if (each.params.length !== given.length) continue;
      if (!each.params.every((param, index) => isAssignable(param, given[index]!, bindings))) continue;
      fitting.push(each);
      const own = substituteTypeParameters(each.result, bindings);
      result = result && formatType(result) !== formatType(own) ? dynType : own;
    }
    if (!result) return this.#noOverload(expr.at, name, receiver, args);
    this.#overloads.set(expr, fitting);
    if (Object.hasOwn(literalArguments, name)) this.#checkLiteral(expr, fitting[0]!);
    return result;
  }

  /** Reports a malformed literal pattern or time at compile time instead of at each evaluation. */
  #checkLiteral({ name, target, args }: CallExpr, { call }: Overload): void {
    const isLast = literalArguments[name] === "last";
    const literal = isLast ? args.at(-1) : args[0];
    if (literal?.kind !== "literal") return;
    const others = args.slice(1);
    const before = [...(target ? [""] : []), ...(isLast ? others.map(() => "") : [])];
    try {
      call(...before, literal.value, ...(isLast ? [] : others.map(() => 0n)), new CostBudget(Infinity));
    } catch (error) {
      if (!(error instanceof EvaluationError)) throw error;
      this.#report(literal.at, isLast ? `invalid ${name} argument` : error.message);
    }
  }

  #logical(at: number, operator: string, operands: readonly Expr[]): CelType {
    const given = operands.map((operand) => this.#check(operand));
    const wrong = given.findIndex((type) => !isAssignable(boolType, type, new Map()));
    if (wrong < 0) return boolType;
    const pair = wrong === 0 ? given.slice(0, 2) : [boolType, given[wrong]!];
    return this.#noOverload(at, `_${operator}_`, undefined, pair);
  }

  #element({ value, optional }: { readonly value: Expr; readonly optional: boolean }): CelType {
    const type = this.#check(value);
    if (!optional || type.kind === "dyn") return type;
    if (type.kind === "optional") return type.element;
    return this.#report(value.at, `expected type 'optional_type(dyn)' but found '${formatType(type)}'`);
  }

  /** Returns the common type of all elements. Different types are an error unless they are marked with `dyn(x)`. */
  #common(parts: readonly (readonly [expr: Expr, type: CelType])[]): CelType {
    let common: CelType | undefined;
    for (const [expr, type] of parts) {
      if (common && !isAssignable(common, type, new Map())) {
        if (this.#allowsMixedTypes) return dynType;
        return this.#report(expr.at, `expected type '${formatType(common)}' but found '${formatType(type)}'`);
      }
      common = common ? joinTypes(common, type) : type;
    }
    return common ?? unboundType;
  }

  #struct(expr: StructExpr): CelType {
    const declaration = this.#environment.struct?.(expr.name);
    if (!declaration) {
      for (const { value } of expr.fields) this.#check(value);
      return this.#undeclared(expr.at, expr.name);
    }
    this.#structs.set(expr, declaration);
    for (const field of expr.fields) {
      const declared = declaration.field(unescapeName(field.name));
      const given = this.#element(field);
      if (!declared) this.#report(field.at, `undefined field '${field.name}'`);
      else if (!isAssignable(declared, given, new Map())) {
        const expected = `expected type of field '${field.name}' is '${formatType(declared)}'`;
        this.#report(field.at, `${expected} but provided type is '${formatType(given)}'`);
      }
    }
    return declaration.type;
  }

  #macro(expr: MacroExpr): CelType {
    const target = this.#check(expr.target);
    const names = this.#bound(expr, target);
    this.#slots.set(expr, this.#locals.length);
    this.#locals.push(...names);
    const args = expr.args.map((arg) => this.#check(arg));
    this.#locals.length -= names.length;
    if (expr.macro === "sortBy" && args[0]!.kind === "dyn") this.#untypedSorts.add(expr);
    const [first = dynType, last = first] = args;
    const isPredicate = args.length === 2 || ["all", "exists", "existsOne", "filter"].includes(expr.macro);
    if (isPredicate && !isAssignable(boolType, first, new Map())) {
      this.#report(expr.args[0]!.at, `expected type 'bool' but found '${formatType(first)}'`);
    }
    switch (expr.macro) {
      case "all":
      case "exists":
      case "existsOne":
        return boolType;
      case "filter":
      case "sortBy":
        return listType(names[0]!.type);
      case "map":
      case "transformList":
        return listType(last);
      case "transformMap":
        return mapType(names[0]!.type, last);
      case "transformMapEntry":
        return last.kind === "map" ? last : mapType(dynType, dynType);
      case "optMap":
        return optionalType(last);
      case "optFlatMap":
        return last;
      case "bind":
        return this.#environment.hasBind ? last : this.#undeclared(expr.at, "bind");
    }
  }

  /**
   * Returns the names that a macro binds. One name is a list element or a map key. Two names are index or key, and
   * value.
   */
  #bound({ macro, names, at }: MacroExpr, target: CelType): readonly Local[] {
    const [first = "", second] = names;
    const bind = (key: CelType, value: CelType, single: CelType): readonly Local[] =>
      second === undefined
        ? [{ name: first, type: single }]
        : [
            { name: first, type: key },
            { name: second, type: value },
          ];
    if (macro === "bind") return [{ name: first, type: target }];
    if (target.kind === "dyn") return bind(dynType, dynType, dynType);
    if (macro === "optMap" || macro === "optFlatMap") {
      if (target.kind === "optional") return bind(dynType, dynType, target.element);
      this.#noOverload(at, macro, target, []);
    } else if (target.kind === "list") return bind(intType, target.element, target.element);
    else if (target.kind === "map") return bind(target.key, target.value, target.key);
    else {
      const found = formatType(target);
      this.#report(
        at,
        `expression of type '${found}' cannot be range of a comprehension (must be list, map, or dynamic)`,
      );
    }
    return bind(dynType, dynType, dynType);
  }

  #undeclared(at: number, name: string): CelType {
    return this.#report(at, `undeclared reference to '${name}' (in container '')`);
  }

  #noOverload(at: number, name: string, receiver: CelType | undefined, args: readonly CelType[]): CelType {
    const applied = `${receiver ? `${formatType(receiver)}.` : ""}(${args.map(formatType).join(", ")})`;
    return this.#report(at, `found no matching overload for '${name}' applied to '${applied}'`);
  }

  /** Reports an error. The result has the type `dyn`, so it does not cause further errors. */
  #report(at: number, message: string): CelType {
    this.#issues.push({ at, message });
    return dynType;
  }
}

function literalType(value: CelScalar): CelType {
  switch (typeof value) {
    case "string":
      return stringType;
    case "bigint":
      return intType;
    case "number":
      return doubleType;
    case "boolean":
      return boolType;
  }
  return value === null ? nullType : value instanceof Uint ? uintType : bytesType;
}
