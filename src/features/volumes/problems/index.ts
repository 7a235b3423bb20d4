export * from "./definitions.ts";
export * from "./rules.ts";
export * from "./overview.ts";
export * from "./uncopied-volumes.ts";
