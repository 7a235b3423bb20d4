/**
 * Runs the demo and saves its output as the README's terminal recording.
 *
 *   npm run build && sudo npx bun scripts/record-demo.ts
 */
import { drawDemoAnimation } from "./demo/recording.ts";
import { mustRun } from "./run.ts";

const path = "docs/pictures/demo.svg";

console.log("running the demo …");
const output = await mustRun([process.execPath, "scripts/demo.ts", "--no-build"]);
await Bun.write(path, drawDemoAnimation(output, "Kill the leader"));
console.log(`wrote ${path}`);
