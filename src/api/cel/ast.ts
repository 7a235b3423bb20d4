/** The syntax tree of an expression. Offsets are the positions that cel-go reports for errors in the node. */
import type { CelScalar } from "./values.ts";

export type Expr =
  | LiteralExpr
  | IdentifierExpr
  | SelectExpr
  | CallExpr
  | ConditionalExpr
  | LogicalExpr
  | ListExpr
  | MapExpr
  | StructExpr
  | MacroExpr;

interface Node {
  readonly at: number;
  /** Depth of the subtree at this node, at least 1. It bounds the recursion of all code that walks the tree. */
  readonly depth: number;
}

export interface LiteralExpr extends Node {
  readonly kind: "literal";
  readonly value: CelScalar;
}

export interface IdentifierExpr extends Node {
  readonly kind: "identifier";
  readonly name: string;
}

export interface SelectExpr extends Node {
  readonly kind: "select";
  readonly operand: Expr;
  readonly field: string;
  /** `test` is `has(operand.field)`, `optional` is `operand.?field`. */
  readonly mode: "value" | "test" | "optional";
}

/** A function, method or operator call. Operators use cel-go's names, such as `_+_`. */
export interface CallExpr extends Node {
  readonly kind: "call";
  readonly name: string;
  readonly target: Expr | undefined;
  readonly args: readonly Expr[];
}

export interface ConditionalExpr extends Node {
  readonly kind: "conditional";
  readonly condition: Expr;
  readonly yes: Expr;
  readonly no: Expr;
}

/** A chain of `&&` or `||`, flattened so that long chains do not nest deeply. */
export interface LogicalExpr extends Node {
  readonly kind: "logical";
  readonly operator: "&&" | "||";
  readonly operands: readonly Expr[];
}

export interface ListExpr extends Node {
  readonly kind: "list";
  readonly elements: readonly ListElement[];
}

export interface ListElement {
  readonly value: Expr;
  /** With `?value`, the element is left out if the optional is empty. */
  readonly optional: boolean;
}

export interface MapExpr extends Node {
  readonly kind: "map";
  readonly entries: readonly (ListElement & { readonly key: Expr })[];
}

/** For example, `Object.spec{replicas: 3}`. */
export interface StructExpr extends Node {
  readonly kind: "struct";
  readonly name: string;
  readonly fields: readonly (ListElement & { readonly name: string; readonly at: number })[];
}

/** A macro looks like a method, but its arguments can use names that it binds, such as `x` in `list.all(x, x > 0)`. */
export interface MacroExpr extends Node {
  readonly kind: "macro";
  readonly macro: Macro;
  readonly target: Expr;
  readonly names: readonly string[];
  readonly args: readonly Expr[];
}

export type Macro =
  | "all"
  | "exists"
  | "existsOne"
  | "filter"
  | "map"
  | "transformList"
  | "transformMap"
  | "transformMapEntry"
  | "sortBy"
  | "optMap"
  | "optFlatMap"
  // The target of `cel.bind(name, value, result)` is the value.
  | "bind";
