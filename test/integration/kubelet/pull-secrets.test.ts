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

test("a pull is aborted with its last pod, and an image that arrives all the same stays private", async () => {
  await using t = await startKubelet();
  const pull = t.runtime.images.pull.bind(t.runtime.images);
  const signals: (AbortSignal | undefined)[] = [];
  t.runtime.images.pull = (image, { auth, signal }) => {
    if (auth === undefined) return Promise.reject(new Error("denied"));
    signals.push(signal);
    signal?.addEventListener("abort", () => void pull(image, { auth }));
    return new Promise(() => undefined);
  };
  await t.client.create(resourceReferences.secrets, {
    metadata: { name: "valid", namespace: "default" },
    type: "kubernetes.io/dockercfg",
    stringData: { ".dockercfg": JSON.stringify({ "shop.example": { username: "valid", password: "x" } }) },
  });
  const containers = [container("app", { image: "shop.example/app:1" })];
  const remove = async (name: string) => {
    await t.client.delete(resourceReferences.pods, { namespace: "default", name });
    await t.until(name, (pod) => pod === undefined);
    return signals.map((signal) => signal?.aborted);
  };
  for (const name of ["a", "b"]) {
    await t.createPod(name, { containers, imagePullSecrets: [{ name: "valid" }] });
    await t.eventually(async () => (await t.events(name)).some((each) => each.startsWith("Pulling")));
  }
  expect([await remove("a"), await remove("b")]).toEqual([[false], [true]]);

  expect(await t.runtime.images.status("shop.example/app:1")).toBeDefined();
  await t.createPod("stranger", { containers });
  await t.until("stranger", (pod) => waitingReason(pod) === "ImagePullBackOff");
});
