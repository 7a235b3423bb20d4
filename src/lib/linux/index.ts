/** Numbers of the Linux ABI. System calls themselves are in `edge/index.ts`. */
export * from "./default-path.ts";
export * from "./executable.ts";
export * from "./numbers.ts";
export * from "./system-calls.ts";
export * from "./terminal.ts";
