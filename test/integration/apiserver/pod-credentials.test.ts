/** Which tokens and Secrets a pod can get. */
import { expect, test } from "bun:test";
import { pod, defaultPodsPath, serviceAccount } from "./fixtures.ts";
import { startServer } from "./harness.ts";

const core = "/api/v1/namespaces/default";

test.each([{ persistentVolumeClaim: { claimName: "data" } }, { csi: { driver: "disk" } }])(
  "a node gets a token only for the CSI driver of the pod's own volume: %j",
  async (volume) => {
    await using api = await startServer();
    const create = async (path: string, object: object) =>
      expect(await api.call("POST", path, object)).toMatchObject({ code: 201 });
    await create(`${core}/serviceaccounts`, serviceAccount);
    for (const name of ["disk", "vault"]) {
      await create("/apis/storage.k8s.io/v1/csidrivers", {
        metadata: { name },
        spec: { tokenRequests: [{ audience: name }] },
      });
    }
    const metadata = { name: "data" };
    const accessModes = ["ReadWriteOnce"];
    const capacity = { storage: "1Gi" };
    await create("/api/v1/persistentvolumes", {
      metadata,
      spec: { accessModes, capacity, csi: { driver: "disk", volumeHandle: "1" } },
    });
    await create(`${core}/persistentvolumeclaims`, {
      metadata,
      spec: { accessModes, volumeName: "data", resources: { requests: capacity } },
    });
    await create(defaultPodsPath, pod("web", { nodeName: "n1", volumes: [{ name: "v", ...volume }] }));
    const user = { username: "system:node:n1", groups: ["system:nodes"] };
    const boundObjectRef = { kind: "Pod", name: "web" };
    const ask = (audience: string) =>
      api.call(
        "POST",
        `${core}/serviceaccounts/default/token`,
        { spec: { audiences: [audience], boundObjectRef } },
        { user },
      );
    expect(await ask("disk")).toMatchObject({ code: 201 });
    expect(await ask("vault")).toMatchObject({
      code: 403,
      body: { message: expect.stringContaining("not found in pod spec") },
    });
  },
);

test("enforce-mountable-secrets restricts pods to the Secrets of their ServiceAccount", async () => {
  await using api = await startServer();
  await api.call("POST", `${core}/serviceaccounts`, {
    metadata: { name: "default", annotations: { "kubernetes.io/enforce-mountable-secrets": "true" } },
    secrets: [{ name: "listed" }],
    imagePullSecrets: [{ name: "listed" }],
  });
  await api.call("POST", defaultPodsPath, pod("web"));
  const use = (name: string) => {
    const withAll = [{ name: "x", image: "x", envFrom: [{ secretRef: { name } }] }];
    const specs = [
      { volumes: [{ name: "v", secret: { secretName: name } }] },
      { volumes: [{ name: "v", projected: { sources: [{ secret: { name } }] } }] },
      {
        containers: [{ name: "x", image: "x", env: [{ name: "A", valueFrom: { secretKeyRef: { name, key: "a" } } }] }],
      },
      { initContainers: withAll },
      { imagePullSecrets: [{ name }] },
    ];
    return Promise.all([
      ...specs.map((spec) => api.call("POST", `${defaultPodsPath}?dryRun=All`, pod("new", spec))),
      api.call(
        "PUT",
        `${defaultPodsPath}/web/ephemeralcontainers?dryRun=All`,
        pod("web", { ephemeralContainers: withAll }),
      ),
    ]);
  };
  expect((await use("listed")).map(({ code }) => code)).toEqual([201, 201, 201, 201, 201, 200]);
  for (const { code, body } of await use("other")) {
    expect([code, body.message]).toEqual([
      403,
      expect.stringContaining('"other" is not allowed because service account default'),
    ]);
  }
});
