/**
 * Lets pure code request objects in other API versions. A generator yields each conversion and receives the converted
 * object, so it does no I/O even if a conversion webhook must be called.
 */
import type { JsonObject } from "#lib/base/index.ts";

export interface VersionConversion {
  readonly object: JsonObject;
  /** `from` and `to` are API versions. */
  readonly from: string;
  readonly to: string;
}

export type WithConversions<T> = Generator<VersionConversion, T, JsonObject>;

export function* convertVersion(object: JsonObject, from: string, to: string): WithConversions<JsonObject> {
  return from === to ? object : yield { object, from, to };
}

type Convert = (conversion: VersionConversion) => JsonObject | Promise<JsonObject>;

/** Runs a generator to completion. Returns a promise only if `runConversion` does. */
export const runWithConversions = <T>(decision: WithConversions<T>, runConversion: Convert): T | Promise<T> =>
  proceed(decision, decision.next(), runConversion);

function proceed<T>(
  decision: WithConversions<T>,
  next: IteratorResult<VersionConversion, T>,
  runConversion: Convert,
): T | Promise<T> {
  let step = next;
  while (!step.done) {
    const converted = runConversion(step.value);
    if (converted instanceof Promise) {
      return converted.then((object) => proceed(decision, decision.next(object), runConversion));
    }
    step = decision.next(converted);
  }
  return step.value;
}
