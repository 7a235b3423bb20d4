/** The portable parts of the runtime package. Runtimes that need a Linux host or a daemon are in `io.ts`. */
export * from "./types.ts";
export type * from "./simulated/scripts.ts";
export { createSimulatedRuntime, type SimulatedRuntime } from "./simulated/simulated-runtime.ts";
export { encodeLogRecord } from "./logs/cri-log-format.ts";
export { parseNetDev } from "./usage/parse-net-dev.ts";
export type * from "./usage/types.ts";
export { stubScripts } from "./simulated/scripts.ts";
