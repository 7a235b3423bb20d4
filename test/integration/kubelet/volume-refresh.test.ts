/** Refreshing the volumes of a running pod must not damage them. */
import { expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { testCaCertificate } from "../../support/test-ca.ts";
import { startKubelet, type TestKubelet } from "./harness.ts";
import { isReady, containerStatusByName } from "./pods.ts";

const { clusterTrustBundles, pods } = resourceReferences;

function contentOf({ host }: TestKubelet, name: string): string {
  const files = [...host.volumes.values()].flat();
  return new TextDecoder().decode(files.find(({ path }) => path === name)?.content);
}

test("an optional trust bundle keeps its content while a restarted kubelet cannot list bundles", async () => {
  await using t = await startKubelet();
  await t.client.create(clusterTrustBundles, { metadata: { name: "ca" }, spec: { trustBundle: testCaCertificate } });
  const sources = [{ clusterTrustBundle: { name: "ca", optional: true, path: "ca" } }];
  await t.createPod("p", { volumes: [{ name: "v", projected: { sources } }] });
  await t.until("p", isReady);
  t.isLost = ({ url }) => url.includes("clustertrustbundles");
  await t.restart();
  await t.eventually(async () => {
    await t.world.advance(5_000);
    return (await t.events("p")).some((line) => line.startsWith("FailedMount"));
  });
  expect(contentOf(t, "ca")).toBe(testCaCertificate);
});

test("neither a volume refresh nor a container restart recreates a hostPath", async () => {
  await using t = await startKubelet();
  const items = [{ path: "labels", fieldRef: { fieldPath: "metadata.labels" } }];
  const socket = { name: "socket", hostPath: { path: "/run/daemon.sock" } };
  await t.createPod("p", { volumes: [socket, { name: "v", downwardAPI: { items } }] });
  const pod = await t.until("p", isReady);
  const prepare = spyOn(t.host, "prepareHostPath");
  for (const round of ["first", "second"]) {
    await t.client.patch(
      pods,
      { namespace: "default", name: "p" },
      { metadata: { labels: { round } } },
      { type: "merge" },
    );
    await t.until("p", () => contentOf(t, "labels").includes(round));
  }
  t.runtime.exit(containerStatusByName(pod, "app")!.containerID!.split("//")[1]!, 1);
  await t.until("p", (each) => containerStatusByName(each, "app")!.restartCount === 1);
  expect(prepare).not.toHaveBeenCalled();
});

test("a failed token request does not block the pod's other tokens", async () => {
  await using t = await startKubelet();
  let requests = 0;
  t.isLost = ({ url }) => url.includes("/token") && requests++ === 0;
  const volumes = ["vault", "api"].map((name) => ({
    name,
    projected: { sources: [{ serviceAccountToken: { audience: name, path: name } }] },
  }));
  await t.createPod("p", { volumes });
  await t.eventually(async () => (await t.events("p")).some((line) => line.startsWith("FailedMount")));
  expect(contentOf(t, "api")).not.toBe("");
});

test("a restarted kubelet does not create an untyped host path under a running pod", async () => {
  await using t = await startKubelet();
  await t.createPod("p", {
    volumes: [
      { name: "socket", hostPath: { path: "/run/daemon.sock" } },
      { name: "typed", hostPath: { path: "/data", type: "Directory" } },
    ],
  });
  await t.until("p", isReady);
  const prepare = spyOn(t.host, "prepareHostPath");
  await t.restart();
  await t.until("p", () => prepare.mock.calls.length > 0);
  expect(prepare.mock.calls[0]![0]).toBe("/data");
});

test("a volume that no container mounts needs no token or trust bundle", async () => {
  await using t = await startKubelet();
  t.isLost = ({ url }) => url.includes("/token") || url.includes("clustertrustbundles");
  const sources = [{ serviceAccountToken: { path: "token" } }, { clusterTrustBundle: { name: "ca", path: "ca" } }];
  await t.createPod("p", {
    automountServiceAccountToken: false,
    containers: [{ name: "app", image: "app" }],
    volumes: [{ name: "v", projected: { sources } }],
  });
  await t.until("p", isReady);
});

test("a pull secret with an invalid name does not block the pod", async () => {
  await using t = await startKubelet();
  await t.createPod("p", { imagePullSecrets: [{ name: "one,two" }, { name: "name=one" }, { name: "shop/one" }] });
  await t.until("p", isReady);
});
