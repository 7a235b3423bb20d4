export { startCluster } from "./platforms/browser.ts";
