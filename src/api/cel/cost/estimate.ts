/** Estimates the highest cost of an expression from the sizes that its variables can have. */
import type { CallExpr, ConditionalExpr, Expr, MacroExpr, SelectExpr } from "../ast.ts";
import { typeCheck, type CheckedExpr, type CelReference } from "../checker.ts";
import type { CelEnvironment } from "../environment.ts";
import { parseCel } from "../parser.ts";
import {
  boolType,
  type CelType,
  doubleType,
  durationType,
  dynType,
  intType,
  timestampType,
  uintType,
} from "../types.ts";
import { estimateCall, estimateSort, type CallOperand } from "./calls.ts";
import { literalCreationCosts, type LoopMacro, loopCosts } from "./constructs.ts";
import { VariablePath } from "./path.ts";
import {
  sizeUnion,
  exactSize,
  type SizeEstimate,
  sizeOfValue,
  unboundedSize,
  unknownSize,
  sizeEstimateUpTo,
} from "./sizes.ts";

/**
 * Returns the largest size of the value at a path, or undefined if it is not known. The parts of lists and maps are
 * called `@items`, `@indices`, `@keys` and `@values`. A path into a computed value does not begin with a variable.
 */
export type SizeEstimator = (path: readonly string[]) => number | undefined;

/** The expression must compile in the environment. */
export function estimateCost(expression: string, environment: CelEnvironment, sizeAt: SizeEstimator): number {
  const tree = parseCel(expression);
  const types = new Map<Expr, CelType>();
  const checked = typeCheck(tree, environment, types);
  return new Estimator(checked, types, sizeAt).estimate(tree).cost;
}

/** What is known about a value. */
interface Bounds {
  readonly path?: VariablePath | undefined;
  /** If `size` is missing, it is looked up by the path when it is needed. */
  readonly size?: SizeEstimate | undefined;
  /** Size of a macro-bound name. Used only if neither path nor type gives a size. */
  readonly boundSize?: SizeEstimate | undefined;
  readonly entries?: Entries | undefined;
}

/** The contents of a list or map that the expression builds. */
interface Entries {
  readonly kind: "list" | "map";
  readonly key: SizeEstimate;
  readonly value: SizeEstimate;
}

interface Costed extends Bounds {
  readonly cost: number;
}

interface Estimate extends Costed {
  readonly type: CelType;
}

class Estimator {
  readonly #checked: CheckedExpr;
  readonly #types: ReadonlyMap<Expr, CelType>;
  readonly #sizeAt: SizeEstimator;
  /** The names that macros bind, indexed by slot. */
  readonly #locals: Bounds[] = [];

  constructor(checked: CheckedExpr, types: ReadonlyMap<Expr, CelType>, sizeAt: SizeEstimator) {
    this.#checked = checked;
    this.#types = types;
    this.#sizeAt = sizeAt;
  }

  estimate(expr: Expr): Estimate {
    const found = this.#visit(expr);
    return { ...found, cost: Math.min(found.cost, unboundedSize), type: this.#types.get(expr)! };
  }

  /** Also looks up the size immediately, before another path can overwrite part of this one. */
  #sized(expr: Expr): Estimate & { readonly size: SizeEstimate } {
    const estimate = this.estimate(expr);
    return { ...estimate, size: this.#sizeOf(estimate) };
  }

  #sizeOf({ size, path, type, boundSize }: Bounds & { readonly type: CelType }): SizeEstimate {
    return size ?? this.#sizeOn(path) ?? (hasFixedSize(type) ? exactSize(1) : (boundSize ?? unknownSize));
  }

  #sizeOn(path: VariablePath | undefined, ...below: string[]): SizeEstimate | undefined {
    const max = path && this.#sizeAt([...path.names, ...below]);
    return max === undefined ? undefined : sizeEstimateUpTo(max);
  }

  #visit(expr: Expr): Costed {
    const reference = this.#checked.references.get(expr);
    if (reference) return { ...this.#named(reference), cost: 1 };
    switch (expr.kind) {
      case "literal":
        return { cost: 0, size: exactSize(sizeOfValue(expr.value)) };
      case "identifier":
        return { cost: 1 };
      case "select":
        return this.#select(expr);
      case "call":
        return this.#call(expr);
      case "conditional":
        return this.#conditional(expr);
      case "logical":
        return { cost: totalOf(expr.operands.map((operand) => this.estimate(operand))) };
      case "list": {
        const values = expr.elements.map(({ value }) => this.#sized(value));
        const entries = listEntries(rangeOf(values));
        return { cost: literalCreationCosts.list + totalOf(values), size: exactSize(values.length), entries };
      }
      case "map": {
        const keys = expr.entries.map(({ key }) => this.#sized(key));
        const values = expr.entries.map(({ value }) => this.#sized(value));
        const entries = { kind: "map", key: rangeOf(keys), value: rangeOf(values) } as const;
        return {
          cost: literalCreationCosts.map + totalOf(keys) + totalOf(values),
          size: exactSize(keys.length),
          entries,
        };
      }
      case "struct":
        return { cost: literalCreationCosts.struct + totalOf(expr.fields.map(({ value }) => this.estimate(value))) };
      case "macro":
        return this.#macro(expr);
    }
  }

  #named(reference: CelReference): Bounds {
    if (reference.kind === "local") return this.#locals[reference.slot]!;
    return { path: VariablePath.none.to(reference.kind === "type" ? reference.value.name : reference.name) };
  }

  #select({ operand, field, mode }: SelectExpr): Costed {
    const { cost, type, path = VariablePath.none } = this.estimate(operand);
    if (mode === "test") return { cost };
    if (mode === "optional") return { cost: cost + 1 };
    const hasFields = type.kind === "map" || type.kind === "object";
    return { cost: hasFields ? cost + 1 : cost, path: path.to(field) };
  }

  #conditional(expr: ConditionalExpr): Costed {
    const condition = this.estimate(expr.condition);
    const yes = this.#sized(expr.yes);
    const no = this.#sized(expr.no);
    const cost = condition.cost + Math.max(yes.cost, no.cost);
    return { cost, size: sizeUnion(yes.size, no.size), entries: mergeEntries(yes, no) };
  }

  #call(expr: CallExpr): Costed {
    const overloads = this.#checked.overloads.get(expr)!;
    const parts = expr.args.map((arg) => this.#operand(arg));
    if (overloads[0]!.isMethod) parts.unshift(this.#operand(expr.target!));
    const candidates = overloads.map((overload) => estimateCall(overload, parts));
    const cost = totalOf(parts) + Math.max(...candidates.map((each) => each.cost));
    const [first, second] = parts;
    if (expr.name === "dyn") return { cost, size: first!.size, entries: first!.entries };
    if (expr.name === "_[_]") return { cost, ...this.#element(first!) };
    const sizes = candidates.flatMap(({ size }) => size ?? []);
    const entries = expr.name === "_+_" ? mergeEntries(first!, second!) : undefined;
    return { cost, size: sizes.length > 0 ? sizes.reduce(sizeUnion) : undefined, entries };
  }

  #operand(expr: Expr): Estimate & CallOperand {
    const estimate = this.#sized(expr);
    return {
      ...estimate,
      ...estimate.size,
      literal: expr.kind === "literal" && typeof expr.value === "bigint" ? Number(expr.value) : undefined,
      itemSizeMax: () => this.#sizeOn(estimate.path, "@items")?.max ?? unboundedSize,
    };
  }

  #element({ type, entries, path: container = VariablePath.none }: Estimate): Bounds {
    if (type.kind === "optional") return {};
    const path = container.to(type.kind === "list" ? "@items" : "@values");
    return { path, size: entries?.value ?? this.#sizeOn(path) };
  }

  #macro(expr: MacroExpr): Costed {
    const slot = this.#checked.slots.get(expr)!;
    switch (expr.macro) {
      case "bind": {
        const value = this.#sized(expr.target);
        this.#locals[slot] = { path: value.path, boundSize: value.size, entries: value.entries };
        const { cost, size, entries } = this.#sized(expr.args[0]!);
        return { cost: literalCreationCosts.list + value.cost + cost, size, entries };
      }
      case "optMap":
      case "optFlatMap": {
        // cel-go evaluates the target twice: for `hasValue()` and for `value()`.
        const target = 2 * (this.estimate(expr.target).cost + 1);
        this.#locals[slot] = {};
        const wrapping = expr.macro === "optMap" ? 1 : 0;
        return { cost: target + literalCreationCosts.list + this.estimate(expr.args[0]!).cost + wrapping };
      }
      default:
        return this.#loop(expr, expr.macro, slot);
    }
  }

  #loop(expr: MacroExpr, loop: LoopMacro, slot: number): Costed {
    const { condition, step, result, builds } = loopCosts[loop];
    const range = this.estimate(expr.target);
    const names = loopNames(range, expr.names.length);
    this.#locals.splice(slot, Infinity, ...names);
    const args = expr.args.map((arg) => this.#sized(arg));
    const size = this.#sizeOf(range);
    const perElement = condition + step + totalOf(args);
    const cost = range.cost + (builds ? literalCreationCosts[builds] : 0) + size.max * perElement + result;
    if (builds !== "list") return { cost, size: builds && size };
    const made = args.at(-1)!;
    if (loop === "sortBy") {
      const sorting = estimateSort(size.max, made.type);
      return { cost: cost + literalCreationCosts.list + sorting.cost, size: sorting.size };
    }
    const list = this.#types.get(expr)!;
    const element = loop === "filter" ? { ...names[0], type: list.kind === "list" ? list.element : dynType } : made;
    return { cost, size, entries: listEntries(sizeEstimateUpTo(this.#sizeOf(element).max)) };
  }
}

/** One name is the element of a list or the key of a map. Two names are index or key, and value. */
function loopNames({ type, entries, path = VariablePath.none }: Estimate, count: number): readonly Bounds[] {
  const isList = (entries ?? type).kind === "list";
  const key = (): Bounds => ({ path: path.to(isList ? "@indices" : "@keys"), boundSize: entries?.key });
  const value = (): Bounds => ({ path: path.to(isList ? "@items" : "@values"), boundSize: entries?.value });
  if (count === 2) return [key(), value()];
  return [isList ? value() : key()];
}

const totalOf = (parts: readonly Costed[]): number => parts.reduce((total, { cost }) => total + cost, 0);

const rangeOf = (parts: readonly { readonly size: SizeEstimate }[]): SizeEstimate =>
  parts.length === 0 ? exactSize(0) : parts.map(({ size }) => size).reduce(sizeUnion);

const listEntries = (value: SizeEstimate): Entries => ({ kind: "list", key: exactSize(1), value });

function mergeEntries({ entries: a }: Bounds, { entries: b }: Bounds): Entries | undefined {
  return a && b && { kind: a.kind, key: sizeUnion(a.key, b.key), value: sizeUnion(a.value, b.value) };
}

const fixedSizeTypes: ReadonlySet<CelType> = new Set([
  boolType,
  intType,
  uintType,
  doubleType,
  timestampType,
  durationType,
]);

const hasFixedSize = (type: CelType): boolean =>
  type.kind === "optional" ? hasFixedSize(type.element) : fixedSizeTypes.has(type);
