/**
 * Rejects rules that could take too long on the largest object that their schema allows
 * (docs/internals/api-server.md#cel).
 */
import { estimateCost } from "#api/cel/index.ts";
import { type FieldError, forbiddenField } from "#api/index.ts";
import { celTypeOf } from "../cel-type.ts";
import { ruleEnvironmentOf } from "../object/validate-rules.ts";
import { itemSchemaOf, type Schema, mapValueSchemaOf } from "../schema.ts";
import { SchemaSizes } from "./schema-sizes.ts";

const expressionCostMax = 10_000_000;
const schemaCostMax = 100_000_000;
/** Number of most expensive expressions to report if the total is too high. */
const contributorsMax = 4;

/** The schema must already have passed the other checks, so that all its rules compile. */
export function validateCelRuleCosts(schema: Schema, path: string): FieldError[] {
  const costs = estimateCosts(schema, path);
  const errors = costs
    .filter(({ cost }) => cost > expressionCostMax)
    .map(({ field, kind, cost }) => forbiddenField(field, excess(`estimated ${kind} cost`, cost / expressionCostMax)));
  const total = costs.reduce((sum, { cost }) => sum + cost, 0);
  if (total <= schemaCostMax) return errors;
  const contribution = "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema";
  const contributors = costs
    .filter(({ cost }) => cost >= schemaCostMax / 100)
    .sort((a, b) => b.cost - a.cost)
    .slice(0, contributorsMax)
    .map(({ field }) => forbiddenField(field, contribution));
  const whole = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
  return [...errors, ...contributors, forbiddenField(path, excess(whole, total / schemaCostMax))];
}

function excess(what: string, factor: number): string {
  const times = factor > 100 ? "more than 100" : factor.toFixed(factor < 1.5 ? 6 : 1);
  const advice =
    "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared";
  return `${what} exceeds budget by factor of ${times}x (${advice})`;
}

interface ExpressionCost {
  readonly field: string;
  readonly kind: "rule" | "messageExpression";
  /** The cost of a rule covers all its evaluations for one object. */
  readonly cost: number;
}

interface Position {
  readonly path: string;
  /** How many times this value can occur in an object. Undefined inside an unbounded list or map. */
  readonly count: number | undefined;
  /** The schema as seen by an ancestor's rule, if there is one. It differs only within an object's metadata. */
  readonly seen: Schema | undefined;
}

function estimateCosts(root: Schema, rootPath: string): ExpressionCost[] {
  const sizes = new SchemaSizes();
  const costs: ExpressionCost[] = [];

  function visit(schema: Schema, position: Position): void {
    const { path } = position;
    const seen = position.seen ?? (schema["x-kubernetes-validations"]?.length ? schema : undefined);
    const count = countBelow(schema, position.count);
    const values = mapValueSchemaOf(schema);
    if (values) visit(values, { path: `${path}.additionalProperties`, count, seen: seen && values });
    for (const [name, property] of Object.entries(schema.properties ?? {})) {
      visit(property, { path: `${path}.properties[${name}]`, count, seen: seen && sizes.field(seen, name) });
    }
    const items = itemSchemaOf(schema);
    if (items) visit(items, { path: `${path}.items`, count, seen: seen && items });
    for (const cost of ownCosts(schema, position, sizes)) costs.push(cost);
  }

  // The root has a kind and a name, like an embedded object.
  visit({ ...root, "x-kubernetes-embedded-resource": true }, { path: rootPath, count: 1, seen: undefined });
  return costs;
}

function countBelow(schema: Schema, count: number | undefined): number | undefined {
  const isList = schema.type === "array";
  if (!isList && schema.additionalProperties === undefined) return count;
  const limit = isList ? schema.maxItems : schema.maxProperties;
  if (count === undefined || limit === undefined) return undefined;
  return Math.min(count * Math.max(Number(limit), 0), Number.MAX_SAFE_INTEGER);
}

function* ownCosts(
  schema: Schema,
  { path, count, seen = schema }: Position,
  sizes: SchemaSizes,
): Generator<ExpressionCost> {
  const rules = schema["x-kubernetes-validations"];
  const type = rules && celTypeOf(schema, "self");
  if (!rules || !type) return;
  const evaluations = { rule: count ?? sizes.countMax(seen), messageExpression: 1 };
  for (const [index, source] of rules.entries()) {
    for (const kind of ["rule", "messageExpression"] as const) {
      if (!source[kind]) continue;
      const once = estimateCost(source[kind], ruleEnvironmentOf(source, type), sizes.below(seen));
      yield { field: `${path}.x-kubernetes-validations[${index}].${kind}`, kind, cost: once * evaluations[kind] };
    }
  }
}
