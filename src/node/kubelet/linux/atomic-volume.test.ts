import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { testDirectory } from "#test/support/test-directory.ts";
import { writeAtomicVolume } from "./atomic-volume.ts";

test("a nearly full disk refuses a large volume, but still takes a new token", async () => {
  const directory = testDirectory();
  const guard = () => {
    throw new Error("too little free space");
  };
  const write = (content: Uint8Array, path = "file") =>
    writeAtomicVolume(directory, [{ path, content, mode: 0o644 }], {}, guard);
  await write(Buffer.from("token"));
  await expect(write(new Uint8Array(2 ** 20))).rejects.toThrow("too little free space");
  await expect(write(Buffer.from("x"), `${"a/".repeat(100)}file`)).rejects.toThrow("too little free space");
  expect(readFileSync(`${directory}/file`, "utf8")).toBe("token");
});
