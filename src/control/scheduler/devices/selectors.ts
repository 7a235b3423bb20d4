/** Evaluates device selectors, which are CEL expressions such as `device.driver == "gpu.example.com"`. Pure. */
import type { DeviceSelector } from "#api/types/resource.v1.ts";
import {
  CostBudget,
  compileCel,
  deviceCelEnvironment,
  deviceCelValue,
  evaluateCel,
  type StructValue,
} from "#api/cel/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { PooledDevice } from "./pools.ts";

/** Limits one evaluation to about 0.1 s. Admission has already rejected selectors that could cost more. */
const stepsMax = 1_000_000;

const programs = new Cache<string, ReturnType<typeof compileCel>>({
  name: "device-selectors",
  bytesMax: 4 * 1024 * 1024,
  ageMs: 10 * 60_000,
  bytesOf: (_, expression) => 1_000 + 30 * expression.length,
});
/** Results can be cached because a `PooledDevice` is immutable. A changed slice produces new objects. */
const results = new WeakMap<
  PooledDevice,
  { readonly value: StructValue; readonly byExpression: Map<string, SelectorResult> }
>();

/** A string is an evaluation error message. */
type SelectorResult = boolean | string;

/** Returns whether all selectors match the device, or an error message that identifies the failing selector. */
export function matchDeviceSelectors(selectors: readonly DeviceSelector[] = [], device: PooledDevice): SelectorResult {
  for (const [index, { cel }] of selectors.entries()) {
    const result = resultOn(cel?.expression ?? "", device);
    if (result === false) return false;
    if (result !== true) return `selector #${index} on device ${device.id}: ${result}`;
  }
  return true;
}

/** Reports whether a filter reason is an error message from `matchDeviceSelectors`. */
export const isSelectorFailure = (reason: string): boolean => reason.includes(": selector #");

function resultOn(expression: string, device: PooledDevice): SelectorResult {
  let known = results.get(device);
  if (!known) {
    known = { value: deviceCelValue(device.driver, device.device), byExpression: new Map() };
    results.set(device, known);
  }
  let result = known.byExpression.get(expression);
  if (result === undefined) {
    known.byExpression.set(expression, (result = evaluateOn(expression, known.value)));
  }
  return result;
}

function evaluateOn(expression: string, device: StructValue): SelectorResult {
  const { program, text } = programs.getOrCreate(expression, () => compileCel(expression, deviceCelEnvironment));
  if (!program) return `CEL compile error: ${text}`;
  try {
    const value = evaluateCel(program, { device }, new CostBudget(stepsMax));
    return typeof value === "boolean" ? value : "CEL result is not a bool";
  } catch (error) {
    return `CEL runtime error: ${errorMessage(error)}`;
  }
}
