export * from "./files.ts";
export { adoptForgottenCopies, isSuperseded } from "./lineage.ts";
export * from "./record.ts";
export * from "./rewinds.ts";
export * from "./transitions.ts";
