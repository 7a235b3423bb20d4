/** `npm run build:library` builds the package `@kubun/cluster` in dist/library. */
import { resolve } from "node:path";
import { buildLibrary } from "./library/package.ts";
import { mustRun } from "./run.ts";

const directory = "dist/library";
console.log(`building ${directory}`);
await mustRun([process.execPath, "scripts/build-descriptions.ts"]);
await buildLibrary(directory);
console.log(`\nNext, in your project:\n  npm install --save-dev ${resolve(directory)}`);
