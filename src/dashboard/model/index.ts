export type { Language } from "../languages/index.ts";
export { nodeState, podState, type Tone } from "./summaries.ts";
export { routesOf } from "./topology.ts";
