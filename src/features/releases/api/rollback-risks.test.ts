import { expect, test } from "bun:test";
import { diffManifests } from "./diff.ts";
import { rollbackRisksOf } from "./rollback-risks.ts";

function mounting(path: string) {
  const containers = [{ volumeMounts: [{ name: "data", mountPath: "/data" }] }];
  const template = { spec: { containers, volumes: [{ name: "data", hostPath: { path } }] } };
  return [{ kind: "Deployment", metadata: { name: "db" }, spec: { template } }];
}

test.each([
  ["/srv/a", "/srv/b", 1],
  ["/srv/a", "/srv/a/", 0],
  ["/dev/ttyUSB0", "/dev/ttyUSB1", 0],
])("changing a mount from %s to %s has %d risks", (from, to, count) => {
  const live = mounting(from);
  const target = mounting(to);
  expect(rollbackRisksOf(diffManifests(live, target), live, target)).toHaveLength(count);
});
