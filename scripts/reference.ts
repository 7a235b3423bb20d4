/** Regenerates the reference pages: `npm run docs`. `test/docs/reference.test.ts` fails while they are out of date. */
import { listPublicNames, publicNamesPath } from "./docs/public-names.ts";
import { generateReference, referenceGeneratorName } from "./docs/reference.ts";
import { replaceSection } from "./recording/sections.ts";

for (const [path, section] of await generateReference()) {
  await Bun.write(path, replaceSection(await Bun.file(path).text(), referenceGeneratorName, section));
  console.log(`wrote ${path}`);
}
await Bun.write(publicNamesPath, `${(await listPublicNames()).join("\n")}\n`);
console.log(`wrote ${publicNamesPath}`);
