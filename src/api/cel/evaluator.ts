/**
 * Compiles a checked tree to nested functions. Each function call and each element that a macro visits costs a step.
 */
import type { CallExpr, Element, Expr, LogicalExpr, MacroExpr, SelectExpr } from "./ast.ts";
import type { Checked } from "./checker.ts";
import { EvaluationError } from "./errors.ts";
import type { Overload } from "./functions.ts";
import { unescapeName } from "./names.ts";
import { sortByKeys } from "./sort.ts";
import {
  type Budget,
  charactersPerStep,
  isList,
  LiteralMap,
  MapValue,
  Optional,
  StructValue,
  type Value,
} from "./values.ts";

/**
 * `Variables` holds the values of the declared variables. They can be getters, which run when the expression uses the
 * variable.
 */
export type Variables = Readonly<Record<string, Value | undefined>>;

export interface Frame {
  readonly variables: Variables;
  /** `locals` holds the values bound by macros. The index is the slot. */
  readonly locals: Value[];
  readonly budget: Budget;
}

export type Evaluate = (frame: Frame) => Value;

export function plan(expr: Expr, checked: Checked): Evaluate {
  return new Planner(checked).plan(expr);
}

class Planner {
  readonly #checked: Checked;

  constructor(checked: Checked) {
    this.#checked = checked;
  }

  plan(expr: Expr): Evaluate {
    const reference = this.#checked.references.get(expr);
    if (reference?.kind === "local") return ({ locals }) => locals[reference.slot]!;
    if (reference?.kind === "type") return () => reference.value;
    if (reference) return ({ variables }) => valueOf(variables, reference.name);
    switch (expr.kind) {
      case "literal": {
        const { value } = expr;
        return () => value;
      }
      case "identifier":
        return () => missingVariable(expr.name);
      case "select":
        return this.#select(expr);
      case "call":
        return this.#call(expr);
      case "conditional": {
        const condition = this.plan(expr.condition);
        const yes = this.plan(expr.yes);
        const no = this.plan(expr.no);
        return (frame) => (asBool(condition(frame)) ? yes(frame) : no(frame));
      }
      case "logical":
        return this.#logical(expr);
      case "list": {
        const elements = expr.elements.map((each) => this.#element(each));
        return (frame) => elements.flatMap((element) => [element(frame)]).filter((value) => value !== undefined);
      }
      case "map": {
        const entries = expr.entries.map((each) => [this.plan(each.key), this.#element(each)] as const);
        return (frame) =>
          LiteralMap.of(
            entries.flatMap(([key, element]) => {
              const value = element(frame);
              return value === undefined ? [] : [[key(frame), value] as const];
            }),
          );
      }
      case "struct": {
        const declaration = this.#checked.structs.get(expr)!;
        const fields = expr.fields.map((each) => [unescapeName(each.name), this.#element(each)] as const);
        return (frame) => {
          const values = new Map<string, Value>();
          for (const [name, element] of fields) {
            const value = element(frame);
            if (value !== undefined) values.set(name, value);
          }
          return declaration.make(values);
        };
      }
      case "macro":
        return this.#macro(expr);
    }
  }

  /** Evaluates an element of a list, map or struct. Returns undefined if it is an empty optional. */
  #element({ value, optional }: Element): (frame: Frame) => Value | undefined {
    const evaluate = this.plan(value);
    if (!optional) return evaluate;
    return (frame) => {
      const found = evaluate(frame);
      return found instanceof Optional ? found.value : noOverload();
    };
  }

  #select({ operand, field, mode }: SelectExpr): Evaluate {
    const evaluate = this.plan(operand);
    const read = (frame: Frame): Value | undefined => fieldOf(evaluate(frame), field);
    if (mode === "test")
      return (frame) => {
        const found = read(frame);
        return found instanceof Optional ? found.value !== undefined : found !== undefined;
      };
    if (mode === "value") return (frame) => read(frame) ?? noSuchKey(field);
    return (frame) => {
      const found = read(frame);
      return found instanceof Optional ? found : found === undefined ? Optional.none : new Optional(found);
    };
  }

  #call(expr: CallExpr): Evaluate {
    const overloads = this.#checked.overloads.get(expr)!;
    const isMethod = overloads[0]!.isMethod;
    const args = [...(isMethod ? [expr.target!] : []), ...expr.args].map((arg) => this.plan(arg));
    const [target, other] = args;
    if (isMethod && (expr.name === "or" || expr.name === "orValue")) return otherwise(target!, other!, expr.name);
    return callOf(overloads, args);
  }

  /** An operand that fails does not matter if another one decides the result: `1/0 > 0 || true` is true. */
  #logical({ operator, operands }: LogicalExpr): Evaluate {
    const parts = operands.map((operand) => this.plan(operand));
    return (frame) => {
      const result = new LogicalResult(operator === "||");
      for (const part of parts) if (result.isDecidedBy(part, frame)) break;
      return result.value;
    };
  }

  #macro(expr: MacroExpr): Evaluate {
    const target = this.plan(expr.target);
    const args = expr.args.map((arg) => this.plan(arg));
    const slot = this.#checked.slots.get(expr)!;
    const first = args[0]!;
    const last = args[1] ?? first;
    const isPair = expr.names.length === 2;

    /**
     * Binds each element and calls `visit`, which can return true to stop. Its argument is the element of a list. For a
     * map or a macro with two names it is the key or index.
     */
    const each = (frame: Frame, visit: (key: Value) => boolean | void): void => {
      const range = target(frame);
      const { locals, budget } = frame;
      const isMap = range instanceof MapValue;
      if (!isMap && !isList(range)) return noOverload();
      let index = 0n;
      for (const element of isMap ? range.keys() : range) {
        budget.spend(1);
        const key = isPair && !isMap ? index++ : element;
        locals[slot] = key;
        if (isPair) locals[slot + 1] = isMap ? range.get(element)! : element;
        if (visit(key)) return;
      }
    };
    const isWanted = (frame: Frame): boolean => args.length < 2 || asBool(first(frame));
    /** Returns the results of `make` for each element, without undefined. */
    const collect = <Made>(frame: Frame, make: (key: Value) => Made | undefined): Made[] => {
      const found: Made[] = [];
      each(frame, (key) => {
        const made = make(key);
        if (made !== undefined) found.push(made);
      });
      return found;
    };

    switch (expr.macro) {
      case "all":
      case "exists":
        return (frame) => {
          const result = new LogicalResult(expr.macro === "exists");
          each(frame, () => result.isDecidedBy(first, frame));
          return result.value;
        };
      case "existsOne":
        return (frame) => collect(frame, () => (asBool(first(frame)) ? true : undefined)).length === 1;
      case "filter":
        return (frame) => collect(frame, (key) => (asBool(first(frame)) ? key : undefined));
      case "sortBy":
        return (frame) => {
          const pairs = collect(frame, (key) => [first(frame), key] as const);
          return sortByKeys(pairs, frame.budget);
        };
      case "map":
      case "transformList":
        return (frame) => collect(frame, () => (isWanted(frame) ? last(frame) : undefined));
      case "transformMap":
        return (frame) =>
          LiteralMap.of(collect(frame, (key) => (isWanted(frame) ? ([key, last(frame)] as const) : undefined)));
      case "transformMapEntry":
        return (frame) => {
          const made = collect(frame, () => (isWanted(frame) ? last(frame) : undefined));
          return LiteralMap.of(made.flatMap((map) => (map instanceof MapValue ? entriesOf(map) : noOverload())));
        };
      case "optMap":
      case "optFlatMap":
        return (frame) => {
          const optional = target(frame);
          if (!(optional instanceof Optional)) return noOverload();
          if (optional.value === undefined) return optional;
          frame.locals[slot] = optional.value;
          const made = last(frame);
          return expr.macro === "optMap" ? new Optional(made) : made;
        };
    }
  }
}

const entriesOf = (map: MapValue): (readonly [Value, Value])[] =>
  [...map.keys()].map((key) => [key, map.get(key)!] as const);

/** Combines several conditions. One condition with the value `decisive` decides the result, even if others failed. */
class LogicalResult {
  readonly #decisive: boolean;
  #isDecided = false;
  #failure: EvaluationError | undefined;

  constructor(decisive: boolean) {
    this.#decisive = decisive;
  }

  isDecidedBy(condition: Evaluate, frame: Frame): boolean {
    try {
      this.#isDecided = asBool(condition(frame)) === this.#decisive;
    } catch (error) {
      if (!(error instanceof EvaluationError)) throw error;
      this.#failure ??= error;
    }
    return this.#isDecided;
  }

  /** Throws the first failure unless another condition decided the result. */
  get value(): boolean {
    if (this.#isDecided) return this.#decisive;
    if (this.#failure) throw this.#failure;
    return !this.#decisive;
  }
}

/** Runs for every operator, so it avoids closures and copies. */
function callOf(overloads: readonly Overload[], args: readonly Evaluate[]): Evaluate {
  return (frame) => {
    const { budget } = frame;
    const values: Value[] = [];
    let steps = 1;
    for (const arg of args) {
      const value = arg(frame);
      values.push(value);
      if (typeof value === "string") steps += value.length / charactersPerStep;
    }
    budget.spend(steps);
    for (const { accepts, call } of overloads) {
      if (!areAccepted(accepts, values)) continue;
      if (values.length === 2) return call(values[0], values[1], budget);
      return values.length === 1 ? call(values[0], budget) : call(...values, budget);
    }
    return noOverload();
  };
}

function areAccepted(accepts: Overload["accepts"], values: readonly Value[]): boolean {
  for (let index = 0; index < values.length; index++) if (!accepts[index]!(values[index]!)) return false;
  return true;
}

/** Implements `optional.or(x)` and `optional.orValue(x)`. Evaluates x only if the optional is empty. */
function otherwise(target: Evaluate, other: Evaluate, name: "or" | "orValue"): Evaluate {
  return (frame) => {
    const optional = target(frame);
    if (!(optional instanceof Optional)) return noOverload();
    if (optional.value !== undefined) return name === "or" ? optional : optional.value;
    const made = other(frame);
    return name === "or" && !(made instanceof Optional) ? noOverload() : made;
  };
}

/** Returns undefined if the field is not set or the operand has no fields. The field of an optional is an optional. */
function fieldOf(operand: Value, field: string): Value | undefined {
  if (operand instanceof StructValue) return operand.get(unescapeName(field));
  if (operand instanceof MapValue) {
    const found = operand.get(field);
    return found === undefined && field.includes("__") ? operand.get(unescapeName(field)) : found;
  }
  if (isList(operand)) throw new EvaluationError("unsupported index type 'string' in list");
  if (!(operand instanceof Optional)) return undefined;
  const found = operand.value === undefined ? undefined : fieldOf(operand.value, field);
  return found instanceof Optional ? found : found === undefined ? Optional.none : new Optional(found);
}

function asBool(value: Value): boolean {
  return typeof value === "boolean" ? value : noOverload();
}

function noOverload(): never {
  throw new EvaluationError("no such overload");
}

function noSuchKey(key: string): never {
  throw new EvaluationError(`no such key: ${key}`);
}

function valueOf(variables: Variables, name: string): Value {
  const value = variables[name];
  return value === undefined ? missingVariable(name) : value;
}

function missingVariable(name: string): never {
  throw new EvaluationError(`no such attribute(s): ${name}`);
}
