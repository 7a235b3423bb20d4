import { expect, test } from "bun:test";
import { hostMountsOf } from "./host-paths.ts";

test("a path that no kernel accepts is not expanded for each of its mounts", () => {
  const volumeMounts = ["long", "data"].map((name) => ({ name, mountPath: "/v", subPath: "sub" }));
  const volumes = [
    { name: "long", hostPath: { path: "/x".repeat(3_000) } },
    { name: "data", hostPath: { path: "/srv" } },
  ];
  expect(hostMountsOf({ containers: [{ name: "app", volumeMounts }], volumes })).toEqual([
    { path: "/srv/sub", isWritable: true },
  ]);
});
