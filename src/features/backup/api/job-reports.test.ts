import { expect, test } from "bun:test";
import * as v from "valibot";
import { volumeBackupResultSchema } from "./job-reports.ts";
import { backupJobRoutes, repositoryHostRoutes } from "./kubelet-routes.ts";

const accepts = (copy: object) => v.is(volumeBackupResultSchema, { snapshots: [[copy]], hookErrors: [] });

test.each([
  [{ sizeBytes: 2 ** 48 - 1 }, true],
  [{ sizeBytes: 2 ** 48 }, false],
  [{ addedBytes: -1 }, false],
  [{ snapshotId: "--0123abcd" }, false],
  [{ snapshotId: "0".repeat(65) }, false],
])("a node may report %j: %p", (fields, isValid) => {
  expect(accepts({ snapshotId: "0123abcd", sizeBytes: 0, addedBytes: 0, ...fields })).toBe(isValid);
});

test.each(["NotInstalled", "NoRepository", "WrongPassword", "Locked", "Full", "Other"])(
  "a node may fail with %s",
  (reason) => {
    expect(accepts({ error: "failed", reason })).toBe(true);
  },
);

test("every route needs the permission to proxy to the node", () => {
  for (const route of Object.values({ ...backupJobRoutes, ...repositoryHostRoutes }))
    expect(route).toMatchObject({ method: "POST", access: "proxy" });
});
