import { expect, test } from "bun:test";
import type { EncryptionStatus } from "#apiserver/encryption/index.ts";
import { startKeyRotation } from "./encryption.ts";

function rotate(writeKey: string, isActive: boolean) {
  const keys = ["old", "newest"].map((name) => ({ name, created: 0, isWriteKey: name === writeKey, missingOn: [] }));
  const status: EncryptionStatus = { keys, differing: [], isSettled: false, unreadable: [], progress: undefined };
  return startKeyRotation({ status: async () => status, rotate: async () => "created" }, [
    { name: "m1", id: "1", role: "leader" },
    { name: "m2", id: "2", role: "learner", isActive },
    { name: "w1", id: "", role: "worker" },
  ]);
}

test("a rotation creates a key only if all servers are up and no other key is being distributed", async () => {
  expect([await rotate("newest", true), await rotate("old", true)]).toEqual(["created", "newest"]);
  await expect(rotate("newest", false)).rejects.toThrow(": m2. Nothing was changed");
});
