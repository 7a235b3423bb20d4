/** FieldErrors for expressions that do not compile. */
import { type FieldError, invalidValue } from "#api/index.ts";
import type { CompiledExpression } from "./expression.ts";

export function compileErrorsOf(path: string, expression: CompiledExpression | undefined): readonly FieldError[] {
  // Other rules report missing expressions.
  if (expression?.problem === undefined || expression.text.trim() === "") return [];
  return [invalidValue(path, expression.text, expression.problem)];
}

export const collectItemErrors = <Item>(
  items: readonly Item[],
  path: string,
  problems: (item: Item, path: string) => readonly FieldError[],
): readonly FieldError[] => items.flatMap((item, index) => problems(item, `${path}[${index}]`));
