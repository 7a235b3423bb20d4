/**
 * Writes the documentation to dist/site, and the playground to dist/site/play, for a static web server.
 *
 * ```
 * npm run build:site -- [URL path of the site, such as /kubun]
 * ```
 */
import { rmSync } from "node:fs";
import { join, posix } from "node:path";
import { buildDocs } from "./docs/site.ts";
import { buildPlayground } from "./playground/site.ts";

const directory = "dist/site";
const root = posix.join("/", process.argv[2] ?? "", "/");

const docs = await buildDocs({ root, headerLink: { title: "Playground", address: `${root}play/` } });
const playground = await buildPlayground();

rmSync(directory, { recursive: true, force: true });
for (const [path, content] of docs.files) await Bun.write(join(directory, path), content);
for (const [path, content] of playground.files) await Bun.write(join(directory, "play", path), content);
console.log(`Serve ${directory} at the path ${root}`);
