import type { Coroutine } from "#api/policies/index.ts";
import type { PluginContext } from "./plugin.ts";

/** Runs a pausable evaluation, yielding to the event loop at each pause. */
export async function runYielding<T>({ yieldToEventLoop }: PluginContext, calculation: Coroutine<T>): Promise<T> {
  for (;;) {
    const { done, value } = calculation.next();
    if (done) return value;
    await yieldToEventLoop();
  }
}
