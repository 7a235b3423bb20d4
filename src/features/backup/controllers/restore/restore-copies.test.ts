import { expect, mock, test } from "bun:test";
import { PermanentError } from "#control/controllers/public.ts";
import { readFromAnyCopy } from "./restore-copies.ts";

test.each([
  ["an error is reported once, after every copy was tried", new Error("refused"), 2],
  ["a permanent error stops at the first copy", new PermanentError("too large"), 1],
])("when restoring from several copies, %s", async (_, error, count) => {
  const read = mock(() => Promise.reject(error));
  const copies = ["node:a", "node:b"].map((location) => ({ location, snapshotId: "1" }));
  await expect(readFromAnyCopy("the objects", copies, read)).rejects.toEqual(error);
  expect(read).toHaveBeenCalledTimes(count);
});
