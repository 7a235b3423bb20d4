import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { streamFromChunks } from "#lib/base/index.ts";
import { splitIntoChunks, arbitraryChunkSizes } from "#test/support/splits.ts";
import { fileEntry, readTar, writeTar } from "./index.ts";

test("names and contents of any size round-trip with any chunking, even if some content is not read", async () => {
  const name = fc.stringMatching(/^[a-zé한 ]{1,60}(\/[a-zé한]{1,120}){0,8}$/u);
  const file = fc.record({ name, content: fc.uint8Array({ maxLength: 1100, size: "max" }), isRead: fc.boolean() });
  const roundTrip = fc.property(fc.array(file, { maxLength: 4 }), arbitraryChunkSizes, async (files, sizes) => {
    const archive = await Array.fromAsync(writeTar(files.map((each) => fileEntry(each.name, 0o644, each.content))));
    const found: unknown[] = [];
    for await (const { entry, content } of readTar(streamFromChunks(splitIntoChunks(Buffer.concat(archive), sizes)))) {
      const { isRead } = files[found.length]!;
      found.push([entry.name, isRead && Buffer.concat(await Array.fromAsync(content))]);
    }
    expect(found).toEqual(files.map((each) => [each.name, each.isRead && Buffer.from(each.content)]));
  });
  await fc.assert(roundTrip);
});

test("the tar command reads long names and long links", async () => {
  const name = "n".repeat(300);
  const target = "t".repeat(200);
  const archive = Buffer.concat(await Array.fromAsync(writeTar([{ type: "symlink", name, target, mode: 0o777 }])));
  expect(Bun.spawnSync(["tar", "-tvf", "-"], { stdin: archive }).stdout.toString()).toEndWith(
    ` ${name} -> ${target}\n`,
  );
});

test("a long name with a slash as its hundredth byte is not mistaken for a directory", async () => {
  const archive = Buffer.concat(
    await Array.fromAsync(writeTar([fileEntry(`${"a".repeat(99)}/b`, 0o644, Buffer.from("x"))])),
  );
  // GNU tar leaves the slash in the header. The header is the third block, and its checksum is octal.
  const header = archive.subarray(1024, 1536);
  header.write("/", 99);
  header.write((Number.parseInt(header.toString("latin1", 148, 154), 8) + 0x2f).toString(8).padStart(6, "0"), 148);
  const entries = await Array.fromAsync(readTar(new Blob([archive]).stream()));
  expect(entries.map(({ entry }) => entry.type)).toEqual(["file"]);
});

test.each(["0.5", "-10"])("rejects the size %s, which would make a reader loop forever", async (size) => {
  const archive = Buffer.concat(await Array.fromAsync(writeTar([fileEntry("a".repeat(101), 0o644, Buffer.from("x"))])));
  // Replaces the record `111 path=…` by two of the same length.
  archive.write(`12 size=${size}\n99 path=${"a".repeat(90)}\n`, 512);
  await expect(Array.fromAsync(readTar(new Blob([archive]).stream()))).rejects.toThrow("damaged pax size");
});
