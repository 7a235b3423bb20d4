/** `npm run playground` builds the playground and serves it on loopback. It needs neither root nor Linux. */
import { serveOnLoopback } from "./playground/server.ts";
import { buildPlayground } from "./playground/site.ts";

/** A fixed port lets the browser find the learner's progress again, because storage belongs to an origin. */
const preferredPort = 8000;

console.log("Building the playground …");
const { url, port } = serveOnLoopback(await buildPlayground(), preferredPort);
if (port !== preferredPort)
  console.log(`Port ${preferredPort} is not available, so the progress saved there is not shown.`);
console.log(`Open ${url.href} in a browser. Press Ctrl+C to stop.`);
