import { expect, mock, spyOn, test } from "bun:test";
import * as clients from "#api/client/index.ts";
import { exportObjects } from "./export-objects.ts";

test("exports all pages of the lasting kinds that can be created, and continues after a failure", async () => {
  const kind = (name: string, more: object = {}) => ({
    plural: name.split(".")[0],
    group: name.split(".").slice(1).join("."),
    namespaced: true,
    verbs: ["list", "create"],
    ...more,
  });
  const transient =
    "controllerrevisions.apps csistoragecapacities.storage.k8s.io events events.events.k8s.io leases.coordination.k8s.io podcertificaterequests.certificates.k8s.io servicetraffic.kubun.dev volumesnapshots.snapshot.storage.k8s.io";
  const transientClusterScoped =
    "certificatesigningrequests.certificates.k8s.io csinodes.storage.k8s.io ipaddresses.networking.k8s.io localvolumeinventories.kubun.dev resourceslices.resource.k8s.io restores.kubun.dev storageversionmigrations.storagemigration.k8s.io volumeattachments.storage.k8s.io volumemoves.kubun.dev volumesnapshotcontents.snapshot.storage.k8s.io";
  const resources = [
    ...`${transient} broken pods pods`.split(" ").map((name) => kind(name)),
    kind("bindings", { verbs: ["create"] }),
    kind("metrics", { verbs: ["list"] }),
    ...`${transientClusterScoped} namespaces clusterroles.rbac.authorization.k8s.io planets.example.com`
      .split(" ")
      .map((name) => kind(name, { namespaced: false })),
  ];
  using _ = spyOn(clients, "discoverResources").mockResolvedValue({ resources } as never);
  async function list(
    { plural }: { plural: string },
    { limit, continueToken = "1" }: { limit: number; continueToken?: string },
  ) {
    if (plural === "broken") throw new Error("no webhook");
    expect(limit).toBe(200);
    const items = ["a", "b"].map((name) => ({ metadata: { name: `${plural}-${name}`, managedFields: [] } }));
    return continueToken === "1" ? { items: [], metadata: { continue: "2" } } : { items, metadata: {} };
  }

  const onError = mock();
  const chunks = await Array.fromAsync(
    exportObjects({ list } as never, { signal: new AbortController().signal, onError }),
  );
  expect(chunks.map((chunk) => Buffer.from(chunk).toString())).toEqual(
    ["pods", "namespaces", "clusterroles", "planets"].map(
      (name) => `{"metadata":{"name":"${name}-a"}}\n{"metadata":{"name":"${name}-b"}}\n`,
    ),
  );
  expect(onError.mock.calls).toEqual([
    ["failed to export broken, so only a full cluster restore will include them: no webhook"],
  ]);
});
