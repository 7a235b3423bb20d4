/**
 * Attributes uncaught errors to components. `AsyncLocalStorage` associates each timer and promise with the error
 * handler that was active when it was created.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Cancel } from "#lib/base/index.ts";
import { defineHostFunction } from "./on-host.ts";

type ErrorHandler = (error: unknown) => void;

const handlers = /* @__PURE__ */ new AsyncLocalStorage<ErrorHandler>();

/** Runs `work`, and passes uncaught errors from the timers and promises that it creates to `onError`. */
export const withUncaughtErrorHandler = defineHostFunction((onError: ErrorHandler, work: () => unknown) =>
  handlers.run(onError, work),
);

/**
 * Routes this process's uncaught errors to their handlers, or to `onUnknown` if they have none. Returns a function that
 * uninstalls the routing.
 */
export function handleUncaughtErrors(onUnknown: ErrorHandler): Cancel {
  const handle = (error: unknown): void => (handlers.getStore() ?? onUnknown)(error);
  const events = ["uncaughtException", "unhandledRejection"] as const;
  for (const event of events) process.on(event, handle);
  return () => {
    for (const event of events) process.off(event, handle);
  };
}
