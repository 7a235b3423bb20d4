/** The values of `--suite`. */
export { cyclonusSuite } from "./cyclonus.ts";
export { gatewaySuite } from "./gateway.ts";
export { kubernetesSuite } from "./kubernetes.ts";
