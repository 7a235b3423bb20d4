/** What a feature needs to run a listener on a simulated machine. */
export type { BootContext } from "./boot.ts";
export type { NodeListener, PortHandler } from "./composition.ts";
export { NetworkError } from "./network.ts";
export { simulatedNetworkSettings } from "./context.ts";
