export { servedByHeader } from "./images.ts";
export { shellPrograms } from "./programs.ts";
export { findImage, simulationWarningOf } from "./registry.ts";
export { runShellLine } from "./shell.ts";
export type { ShellInvocation, ShellProgram, ShellStreams, ShellHost } from "./system.ts";
