import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { fileEntry, type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import { extractCopyArchive } from "./extract.ts";

const root = testDirectory();
const file = (name: string, mode = 0o644) => fileEntry(name, mode, Buffer.from("hostile"));

/** The user requested the directory `logs`. Next to its destination is a file that must not change. */
async function receive(
  entries: (outside: string) => NewTarEntry[],
  prepare?: (destination: string, outside: string) => void,
) {
  const home = mkdtempSync(join(root, "home-"));
  const destination = join(home, "logs");
  const outside = join(home, "outside");
  for (const directory of [destination, outside]) mkdirSync(directory);
  writeFileSync(join(outside, "key"), "mine");
  prepare?.(destination, outside);
  let warnings = "";
  const extraction = {
    name: "logs",
    destination,
    warn: (text: string) => {
      warnings += text;
    },
  };
  const error = await extractCopyArchive(writeTar(entries(outside)), extraction).catch((each: Error) => each.message);
  expect([readdirSync(home).sort(), readdirSync(outside), readFileSync(join(outside, "key"), "utf8")]).toEqual([
    ["logs", "outside"],
    ["key"],
    "mine",
  ]);
  return { error, warnings, destination };
}

test.each([
  "../outside/key",
  "logs/../outside/key",
  "logs/a/../../outside/key",
  "outside/key",
  "/logs/key",
  "logs2/key",
])("rejects the tar entry name %s", async (name) =>
  expect((await receive(() => [file(name)])).error).toContain("was not requested"),
);

test("does not create a link, through which a later entry could write", async () => {
  const { error, warnings, destination } = await receive((target) => [
    { type: "symlink", name: "logs/link\x1b[2J", target, mode: 0o777 },
    file("logs/link\x1b[2J/key"),
  ]);
  expect({ error, warnings }).toEqual({ error: undefined, warnings: 'warning: skipping symlink: "logs/link[2J"\n' });
  expect(readdirSync(destination, { recursive: true })).toHaveLength(2);
});

test("does not write through existing symlinks in the destination", async () => {
  const toDirectory = await receive(
    () => [file("logs/link/key")],
    (at, outside) => symlinkSync(outside, join(at, "link")),
  );
  expect(toDirectory.error).toContain("is in the way of a directory");
  const toFile = await receive(
    () => [file("logs/link")],
    (at, outside) => symlinkSync(join(outside, "key"), join(at, "link")),
  );
  expect(readFileSync(join(toFile.destination, "link"), "utf8")).toBe("hostile");
});

test("extracted files are neither setuid nor writable by others", async () => {
  const { destination } = await receive(() => [file("./logs/deep/program", 0o6777)]);
  expect(statSync(join(destination, "deep/program")).mode & 0o7722).toBe(0o700);
});

test("keeps names that are not UTF-8 apart", async () => {
  const source = mkdtempSync(join(root, "source-"));
  const destination = mkdtempSync(join(root, "destination-"));
  const names = ["caf\xe8", "caf\xe9"];
  for (const name of names) writeFileSync(Buffer.from(`${source}/${name}`, "latin1"), "");
  await extractCopyArchive(Bun.spawn(["tar", "-cC", source, "."]).stdout, {
    name: ".",
    destination,
    warn: expect.unreachable,
  });
  expect(readdirSync(destination, "latin1").sort()).toEqual(names);
});
