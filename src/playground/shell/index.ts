export { servedByHeader, playgroundImages } from "./images.ts";
export { shellPrograms } from "./programs.ts";
export { runCommand, runShellLine } from "./shell.ts";
export type { ShellInvocation, ShellProgram, ShellStreams, ShellHost } from "./system.ts";
