import { expect, test } from "bun:test";
import { join } from "node:path";
import { systemClock, writeMirror } from "#lib/base/io.ts";
import { damages } from "#test/support/damage.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { RegistryContentStore } from "./content.ts";

test.each(Object.entries(damages))(
  "%s tags are read from their mirror, and such a blob can be pushed again",
  async (_, damage) => {
    const directory = testDirectory();
    const open = () => new RegistryContentStore(directory, systemClock, { blobPath: async () => undefined });
    const bytes = Buffer.from("a chart");
    const digest = `sha256:${Bun.SHA256.hash(bytes, "hex")}`;
    await open().addManifest(digest, bytes);
    await open().setTag("chart:1", { digest, blobs: [digest] });
    const tags = join(directory, "tags.json");
    writeMirror(tags, await Bun.file(tags).text());
    damage(tags);

    const content = open();
    damage(content.pathOf(digest));
    expect([content.tags.get("chart:1"), await content.find(digest)]).toEqual([{ digest, blobs: [digest] }, undefined]);
    await content.addManifest(digest, bytes);
    expect(await content.find(digest)).toBe(content.pathOf(digest));
  },
);

test.each(Object.entries(damages))(
  "a scrub names the tag of a %s blob, also after a restart, until it is pushed again",
  async (_, damage) => {
    const directory = testDirectory();
    const open = () => new RegistryContentStore(directory, systemClock, { blobPath: async () => undefined });
    const content = open();
    const digests = ["a", "b"].map((text) => `sha256:${Bun.SHA256.hash(text, "hex")}`);
    for (const [index, text] of ["a", "b"].entries()) {
      await content.addManifest(digests[index]!, Buffer.from(text));
      await content.setTag(`chart:${text}`, { digest: digests[index]!, blobs: [digests[index]!] });
    }
    damage(content.pathOf(digests[1]!));
    await content.scrub(async () => undefined);
    expect(open().damagedTags()).toEqual([{ tag: "chart:b", path: content.pathOf(digests[1]!) }]);
    await content.addManifest(digests[1]!, Buffer.from("b"));
    expect(content.damagedTags()).toEqual([]);
  },
);
