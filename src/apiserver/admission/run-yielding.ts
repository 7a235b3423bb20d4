import type { Paused } from "#api/policies/index.ts";
import type { PluginContext } from "./plugin.ts";

/** Evaluates expressions. Other requests are served when it pauses. */
export async function runYielding<T>({ yieldToEventLoop }: PluginContext, calculation: Paused<T>): Promise<T> {
  for (;;) {
    const { done, value } = calculation.next();
    if (done) return value;
    await yieldToEventLoop();
  }
}
