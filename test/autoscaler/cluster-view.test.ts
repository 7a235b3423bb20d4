import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeAnnotations, localVolumeInventories } from "#api/index.ts";
import { ClusterView } from "#features/autoscaler/controllers/cluster-view.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { SharedApiServer } from "../integration/controllers/stepper.ts";
import { volumeOf } from "../integration/controllers/storage-objects.ts";

const api = new SharedApiServer();

test("a node is protected until the newer files of a volume are deleted from it", async () => {
  const annotations = { [localVolumeAnnotations.newerFiles]: "m2/deleted,m3/kept" };
  await api.add(resourceReferences.persistentVolumes, volumeOf("data", { metadata: { annotations } }));
  const directories = [{ kind: "localVolumes" as const, name: "kept" }];
  for (const name of ["m2", "m3"]) await api.add(localVolumeInventories, { metadata: { name }, spec: { directories } });

  const view = new ClusterView({ client: api.client, world: createSystemWorld({ level: "error" }) });
  await view.informers.synced();
  view.informers.stop();
  expect([...(await view.input([], new Map())).nodesWithStandbyCopies]).toEqual(["m3"]);
});
