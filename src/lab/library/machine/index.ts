/** What a feature needs to run a listener on a simulated machine. */
export type { Boot } from "./boot.ts";
export type { NodeListener, PortHandler } from "./composition.ts";
export { NetworkError } from "./network.ts";
export { settings } from "./surroundings.ts";
