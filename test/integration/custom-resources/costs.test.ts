/** The expected costs are those that the Kubernetes 1.37 libraries report for the same expressions. */
import { expect, test } from "bun:test";
import {
  CostBudget,
  compileCel,
  deviceCelEnvironment,
  estimateDeviceFieldSize,
  estimateCost,
  evaluateCel,
  fromJson,
} from "#api/cel/index.ts";
import { celTypeOf } from "#api/crd/cel-type.ts";
import { SchemaSizes } from "#api/crd/definition/schema-sizes.ts";
import { ruleEnvironmentOf } from "#api/crd/object/validate-rules.ts";
import upstream from "../../testdata/custom-resources/upstream-costs.json";

/** A cost that depends on an unknown size has more digits than a double holds. */
const formatCost = (cost: number) => (cost > 1e15 ? "unlimited" : cost);

test("CEL validation rules match upstream's estimated cost, runtime cost and result", () => {
  const type = celTypeOf(upstream.schema, "self")!;
  const self = fromJson(upstream.value, type);
  const found = upstream.rules.map(({ rule }) => {
    const environment = ruleEnvironmentOf({ rule }, type);
    const budget = new CostBudget(Infinity);
    const result = evaluateCel(compileCel(rule, environment).program!, { self, oldSelf: self }, budget);
    const estimate = formatCost(estimateCost(rule, environment, new SchemaSizes().below(upstream.schema)));
    return { rule, estimate, cost: budget.cost, result };
  });
  expect<unknown>(found).toEqual(upstream.rules);
});

test("device selectors match upstream's CEL cost estimate", () => {
  const found = upstream.selectors.map(({ selector }) => ({
    selector,
    estimate: formatCost(estimateCost(selector, deviceCelEnvironment, estimateDeviceFieldSize)),
  }));
  expect<unknown>(found).toEqual(upstream.selectors);
});
