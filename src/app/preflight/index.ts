/** The startup checks that `agent check` also runs. */
export { checkPort, type PortCheck } from "./check-port.ts";
export { findListener } from "./port-owner.ts";
export { portsOf, usesDataplane } from "./preflight.ts";
export { findRangeClashes } from "./range-clashes.ts";
