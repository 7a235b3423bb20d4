export { simulateCluster } from "./simulation.ts";
