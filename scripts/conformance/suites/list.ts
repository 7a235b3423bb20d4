/** The values of `--suite`. */
export { cyclonusSuite as cyclonus } from "./cyclonus.ts";
export { gatewaySuite as gateway } from "./gateway.ts";
export { kubernetesSuite as kubernetes } from "./kubernetes.ts";
