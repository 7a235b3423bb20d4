/** Costs of the expression constructs other than calls. */
import type { CallExpr, Expr, Macro } from "../ast.ts";
import type { CheckedExpr } from "../checker.ts";

export const literalCreationCosts = { list: 10, map: 30, struct: 40 } as const;

export type LoopMacro = Exclude<Macro, "optMap" | "optFlatMap" | "bind">;

/** cel-go expands a macro to a loop with an accumulator. These are the costs of the code that it adds. */
interface LoopCost {
  /** Charged before each element, for testing whether the result is already known. */
  readonly condition: number;
  /** Charged for each element that contributes to the result. */
  readonly step: number;
  readonly result: number;
  readonly builds?: "list" | "map";
}

const appending = { condition: 0, step: 2 + literalCreationCosts.list, result: 1, builds: "list" } as const;

export const loopCosts: Readonly<Record<LoopMacro, LoopCost>> = {
  all: { condition: 2, step: 1, result: 1 },
  exists: { condition: 3, step: 1, result: 1 },
  existsOne: { condition: 0, step: 2, result: 2 },
  filter: { ...appending, step: appending.step + 1 },
  map: appending,
  transformList: appending,
  sortBy: { ...appending, result: 3 },
  transformMap: { condition: 0, step: 3, result: 1, builds: "map" },
  transformMapEntry: { condition: 0, step: 2, result: 1, builds: "map" },
};

export const isIndexCall = ({ name }: CallExpr): boolean => name === "_[_]" || name === "_[?_]";

/** Returns whether `expr` is a read such as `a.b[0]`, which costs 1 in addition to its fields and indexes. */
export function isAttributeAccess(expr: Expr, { references }: CheckedExpr): boolean {
  const reference = references.get(expr);
  if (reference) return reference.kind !== "type";
  if (expr.kind === "select" && expr.mode === "test") return false;
  let start = expr;
  for (let inner = containerOf(start); inner; inner = containerOf(start)) start = inner;
  return start !== expr && start.kind !== "conditional";
}

function containerOf(expr: Expr): Expr | undefined {
  if (expr.kind === "select") return expr.operand;
  return expr.kind === "call" && isIndexCall(expr) ? expr.args[0] : undefined;
}

const conversions: ReadonlySet<string> = new Set(
  "bool bytes double duration dyn int string timestamp type uint".split(" "),
);

/** Returns whether `expr` is a constant. cel-go folds constants at compile time, so evaluating them is free. */
export function isConstant(expr: Expr, checked: CheckedExpr): boolean {
  const is = (part: Expr): boolean => isConstant(part, checked);
  switch (expr.kind) {
    case "literal":
      return true;
    case "list":
      return expr.elements.every(({ value }) => is(value));
    case "map":
      return expr.entries.every(({ key, value }) => is(key) && is(value));
    case "call":
      return conversions.has(expr.name) && expr.args.every(is);
    default:
      return checked.references.get(expr)?.kind === "type";
  }
}

/** A lookup in a constant list is also free, because cel-go converts the list to a set. */
export function isZeroCostCall(expr: CallExpr, checked: CheckedExpr): boolean {
  if (expr.name !== "@in") return isConstant(expr, checked);
  const container = expr.args[1]!;
  return container.kind === "list" && isConstant(container, checked);
}
