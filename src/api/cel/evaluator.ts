/**
 * Compiles a checked tree to nested closures. Each function call, and each element that a macro visits, consumes a
 * step. The closures also charge the costs defined in `cost/`.
 */
import type { CallExpr, ListElement, Expr, LogicalExpr, MacroExpr, SelectExpr } from "./ast.ts";
import type { CheckedExpr } from "./checker.ts";
import { type ActualCost, actualCostOf, actualSortCost } from "./cost/calls.ts";
import {
  literalCreationCosts,
  isConstant,
  isZeroCostCall,
  isIndexCall,
  isAttributeAccess,
  type LoopMacro,
  loopCosts,
} from "./cost/constructs.ts";
import { EvaluationError } from "./errors.ts";
import type { Overload } from "./functions.ts";
import { unescapeName } from "./names.ts";
import { sortByKeys } from "./sort.ts";
import {
  type CostBudget,
  charactersPerEvalStep,
  isList,
  LiteralMap,
  MapValue,
  Optional,
  StructValue,
  type CelValue,
} from "./values.ts";

/** Values of the declared variables. They may be getters, which run when the expression uses the variable. */
export type CelVariables = Readonly<Record<string, CelValue | undefined>>;

export interface EvaluationFrame {
  readonly variables: CelVariables;
  /** Values bound by macros, indexed by slot. A function entry computes its value on first use. */
  readonly locals: (CelValue | (() => CelValue))[];
  readonly budget: CostBudget;
}

export type Evaluate = (frame: EvaluationFrame) => CelValue;

export function planEvaluation(expr: Expr, checked: CheckedExpr): Evaluate {
  return new Planner(checked).plan(expr);
}

class Planner {
  readonly #checked: CheckedExpr;

  constructor(checked: CheckedExpr) {
    this.#checked = checked;
  }

  plan(expr: Expr): Evaluate {
    const evaluate = this.#inner(expr);
    return isAttributeAccess(expr, this.#checked) ? charging(1, evaluate) : evaluate;
  }

  /** Plans part of a read or a branch of `?:`, without charging for a separate read. */
  #inner(expr: Expr): Evaluate {
    const evaluate = this.#node(expr);
    const isCreation = expr.kind === "list" || expr.kind === "map" || expr.kind === "struct";
    return isCreation && !isConstant(expr, this.#checked)
      ? charging(literalCreationCosts[expr.kind], evaluate)
      : evaluate;
  }

  #node(expr: Expr): Evaluate {
    const reference = this.#checked.references.get(expr);
    if (reference?.kind === "local") return ({ locals }) => localOf(locals, reference.slot);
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
        const yes = this.#inner(expr.yes);
        const no = this.#inner(expr.no);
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
          const values = new Map<string, CelValue>();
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
  #element({ value, optional }: ListElement): (frame: EvaluationFrame) => CelValue | undefined {
    const evaluate = this.plan(value);
    if (!optional) return evaluate;
    return (frame) => {
      const found = evaluate(frame);
      return found instanceof Optional ? found.value : noOverload();
    };
  }

  #select({ operand, field, mode }: SelectExpr): Evaluate {
    const evaluate = this.#inner(operand);
    const read = (frame: EvaluationFrame): CelValue | undefined => {
      const found = fieldOf(evaluate(frame), field);
      const isSkipped = found === Optional.none || (found === undefined && mode === "optional");
      if (!isSkipped) frame.budget.charge(1);
      return found;
    };
    if (mode === "test")
      return (frame) => {
        const found = read(frame);
        return found instanceof Optional ? found.value !== undefined : found !== undefined;
      };
    if (mode === "value") {
      return (frame) => {
        const found = read(frame);
        return found === undefined ? noSuchKey(field) : found;
      };
    }
    return (frame) => {
      const found = read(frame);
      return found instanceof Optional ? found : found === undefined ? Optional.none : new Optional(found);
    };
  }

  #call(expr: CallExpr): Evaluate {
    const overloads = this.#checked.overloads.get(expr)!;
    if (isIndexCall(expr)) {
      const parts = expr.args.map((arg) => this.#inner(arg));
      return callOf(overloads, parts, (_, found) => (found === Optional.none ? 0 : 1));
    }
    const isMethod = overloads[0]!.isMethod;
    const args = [...(isMethod ? [expr.target!] : []), ...expr.args].map((arg) => this.plan(arg));
    const [target, other] = args;
    if (isMethod && (expr.name === "or" || expr.name === "orValue")) return otherwise(target!, other!, expr.name);
    return callOf(overloads, args, isZeroCostCall(expr, this.#checked) ? () => 0 : actualCostOf(overloads));
  }

  /** An operand's error is ignored if another operand decides the result: `1/0 > 0 || true` is true. */
  #logical({ operator, operands }: LogicalExpr): Evaluate {
    const parts = operands.map((operand) => this.plan(operand));
    return (frame) => {
      const result = new LogicalResult(operator === "||");
      for (const part of parts) if (result.isDecidedBy(part, frame)) break;
      return result.value;
    };
  }

  #macro(expr: MacroExpr): Evaluate {
    const { macro } = expr;
    if (macro !== "bind" && macro !== "optMap" && macro !== "optFlatMap") return this.#loop(expr, macro);
    const target = this.plan(expr.target);
    const body = this.plan(expr.args[0]!);
    const slot = this.#checked.slots.get(expr)!;
    if (macro === "bind") {
      return (frame) => {
        frame.locals[slot] = bound(target, frame, slot);
        return body(frame);
      };
    }
    return (frame) => {
      const { budget, locals } = frame;
      const costBefore = budget.cost;
      const optional = target(frame);
      if (!(optional instanceof Optional)) return noOverload();
      const { value } = optional;
      // cel-go evaluates the target twice: for `hasValue()`, and for `value()` when the body needs it.
      const valueCost = budget.cost - costBefore + 1;
      budget.charge(value === undefined || macro === "optMap" ? 2 : 1);
      if (value === undefined) return optional;
      locals[slot] = () => {
        budget.charge(valueCost);
        return value;
      };
      return macro === "optMap" ? new Optional(body(frame)) : body(frame);
    };
  }

  #loop(expr: MacroExpr, loop: LoopMacro): Evaluate {
    const target = this.plan(expr.target);
    const args = expr.args.map((arg) => this.plan(arg));
    const slot = this.#checked.slots.get(expr)!;
    const first = args[0]!;
    const last = args[1] ?? first;
    const isPair = expr.names.length === 2;
    const costs = loopCosts[loop];
    const addsConstant = costs.builds === "list" && loop !== "filter" && isConstant(expr.args.at(-1)!, this.#checked);
    const stepCost = addsConstant ? costs.step - literalCreationCosts.list : costs.step;

    /**
     * Binds each element and calls `visit`, which can return true to stop. Its argument is the element of a list. For a
     * map or a macro with two names it is the key or index.
     */
    const each = (frame: EvaluationFrame, visit: (key: CelValue) => boolean | void): void => {
      const range = target(frame);
      const { locals, budget } = frame;
      const isMap = range instanceof MapValue;
      if (!isMap && !isList(range)) return noOverload();
      budget.charge(costs.result);
      let index = 0n;
      let isDone: boolean | void = false;
      for (const element of isMap ? range.keys() : range) {
        budget.charge(costs.condition);
        if (isDone) return;
        budget.spend(1);
        const key = isPair && !isMap ? index++ : element;
        locals[slot] = key;
        if (isPair) locals[slot + 1] = isMap ? range.get(element)! : element;
        isDone = visit(key);
      }
    };
    const isWanted = (frame: EvaluationFrame): boolean => args.length < 2 || asBool(first(frame));
    /** Returns the results of `make` for each element, without undefined. */
    const collect = <Made>(frame: EvaluationFrame, make: (key: CelValue) => Made | undefined): Made[] => {
      const found: Made[] = [];
      each(frame, (key) => {
        const made = make(key);
        if (made === undefined) return;
        frame.budget.charge(stepCost);
        found.push(made);
      });
      return found;
    };

    switch (loop) {
      case "all":
      case "exists":
        return (frame) => {
          const result = new LogicalResult(loop === "exists");
          each(frame, () => {
            frame.budget.charge(stepCost);
            return result.isDecidedBy(first, frame);
          });
          return result.value;
        };
      case "existsOne":
        return (frame) => collect(frame, () => (asBool(first(frame)) ? true : undefined)).length === 1;
      case "filter":
        return (frame) => collect(frame, (key) => (asBool(first(frame)) ? key : undefined));
      case "sortBy": {
        const isUntyped = this.#checked.untypedSorts.has(expr);
        return (frame) => {
          const pairs = collect(frame, (key) => [first(frame), key] as const);
          frame.budget.charge(isUntyped ? 1 : actualSortCost(pairs.map(([key]) => key)));
          return sortByKeys(pairs, frame.budget);
        };
      }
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
    }
  }
}

function charging(cost: number, evaluate: Evaluate): Evaluate {
  return (frame) => {
    frame.budget.charge(cost);
    return evaluate(frame);
  };
}

/** Returns a function that lazily evaluates the value of `cel.bind`, and memoizes the result or error. */
function bound(value: Evaluate, frame: EvaluationFrame, slot: number): () => CelValue {
  let outcome: { readonly value: CelValue } | { readonly error: unknown } | undefined;
  return () => {
    try {
      // Macros in the value use the same slots as macros in the body, which is already running.
      outcome ??= { value: value({ ...frame, locals: frame.locals.slice(0, slot) }) };
    } catch (error) {
      outcome = { error };
    }
    if ("error" in outcome) throw outcome.error;
    return outcome.value;
  };
}

function localOf(locals: EvaluationFrame["locals"], slot: number): CelValue {
  const local = locals[slot]!;
  return typeof local === "function" ? (locals[slot] = local()) : local;
}

const entriesOf = (map: MapValue): (readonly [CelValue, CelValue])[] =>
  [...map.keys()].map((key) => [key, map.get(key)!] as const);

/** Combines several conditions. One condition with the value `decisive` decides the result, even if others failed. */
class LogicalResult {
  readonly #decisive: boolean;
  #isDecided = false;
  #failure: EvaluationError | undefined;

  constructor(decisive: boolean) {
    this.#decisive = decisive;
  }

  isDecidedBy(condition: Evaluate, frame: EvaluationFrame): boolean {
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
function callOf(overloads: readonly Overload[], args: readonly Evaluate[], costOf: ActualCost): Evaluate {
  return (frame) => {
    const { budget } = frame;
    const values: CelValue[] = [];
    let steps = 1;
    for (const arg of args) {
      const value = arg(frame);
      values.push(value);
      if (typeof value === "string") steps += value.length / charactersPerEvalStep;
    }
    budget.spend(steps);
    for (const { accepts, call } of overloads) {
      if (!areAccepted(accepts, values)) continue;
      const result = apply(call, values, budget);
      budget.charge(costOf(values, result, budget));
      return result;
    }
    return noOverload();
  };
}

function apply(call: Overload["call"], values: readonly CelValue[], budget: CostBudget): CelValue {
  if (values.length === 2) return call(values[0], values[1], budget);
  return values.length === 1 ? call(values[0], budget) : call(...values, budget);
}

function areAccepted(accepts: Overload["accepts"], values: readonly CelValue[]): boolean {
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
function fieldOf(operand: CelValue, field: string): CelValue | undefined {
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

function asBool(value: CelValue): boolean {
  return typeof value === "boolean" ? value : noOverload();
}

function noOverload(): never {
  throw new EvaluationError("no such overload");
}

function noSuchKey(key: string): never {
  throw new EvaluationError(`no such key: ${key}`);
}

function valueOf(variables: CelVariables, name: string): CelValue {
  const value = variables[name];
  return value === undefined ? missingVariable(name) : value;
}

function missingVariable(name: string): never {
  throw new EvaluationError(`no such attribute(s): ${name}`);
}
