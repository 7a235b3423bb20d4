export * from "./definitions.ts";
export * from "./rules.ts";
export * from "./state.ts";
export * from "./summary.ts";
