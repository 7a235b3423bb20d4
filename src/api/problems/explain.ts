/** Renders a problem as text. */
import { getKey } from "#lib/base/index.ts";
import type { ProblemText } from "./definition.ts";
import type { Problem } from "./problem.ts";

export type Explainable = Pick<Problem, "code" | "object" | "parameters" | "remedy">;

/** Fills in the placeholders in `text`. A remedy set on the problem overrides the default remedy. */
export function fillText({ object, parameters, remedy }: Explainable, text: ProblemText): ProblemText {
  const values: Readonly<Record<string, unknown>> = { ...object, ...parameters };
  const fill = (template: string) =>
    template.replace(/\{(\w+)\}/g, (whole, name: string) => String(getKey(values, name) ?? whole));
  return { what: fill(text.what), remedy: remedy ?? fill(text.remedy) };
}
