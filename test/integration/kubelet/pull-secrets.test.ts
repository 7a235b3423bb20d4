import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { startKubelet } from "./harness.ts";
import { container, isReady, waitingReason } from "./pods.ts";

test("each pull secret is tried, and only the one that worked grants access to the cached image", async () => {
  await using t = await startKubelet();
  const pull = t.runtime.images.pull.bind(t.runtime.images);
  t.runtime.images.pull = (image, options) =>
    options.auth?.username === "valid" ? pull(image, options) : Promise.reject(new Error("denied"));
  for (const name of ["expired", "valid"]) {
    await t.client.create(resourceReferences.secrets, {
      metadata: { name, namespace: "default" },
      type: "kubernetes.io/dockercfg",
      stringData: { ".dockercfg": JSON.stringify({ "shop.example": { username: name, password: "x" } }) },
    });
  }
  const containers = [container("app", { image: "shop.example/app:1" })];
  await t.createPod("both", { containers, imagePullSecrets: [{ name: "expired" }, { name: "valid" }] });
  await t.until("both", isReady, { seconds: 5 });
  await t.createPod("one", { containers, imagePullSecrets: [{ name: "expired" }, { name: "missing" }] });
  await t.until("one", (pod) => waitingReason(pod) === "ImagePullBackOff");
  expect(await t.events("one")).toContainEqual(expect.stringMatching(/^FailedToRetrieveImagePullSecret.*missing/));
});
