/** The playground runs the library in a worker of a browser. */
import { webParts } from "./platforms/web-parts.ts";

export { startCluster } from "./platforms/browser.ts";
export const { realClock } = webParts;
