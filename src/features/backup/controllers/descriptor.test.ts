import { expect, test } from "bun:test";
import { backupPermissions } from "./descriptor.ts";

test("the controllers can only get Secrets, and have no wildcard", () => {
  const ofSecrets = backupPermissions.filter(({ resources }) => resources?.includes("secrets"));
  expect(ofSecrets.flatMap(({ verbs }) => verbs)).toEqual(["get"]);
  expect(JSON.stringify(backupPermissions)).not.toContain("*");
});
