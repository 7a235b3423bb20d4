/** The values of `--suite`. */
export { cyclonus } from "./cyclonus.ts";
export { gateway } from "./gateway.ts";
export { kubernetes } from "./kubernetes.ts";
