/** Containers with `imagePullPolicy: Always` whose registry fails. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { startKubelet } from "./harness.ts";
import { container, isReady, containerStatusByName, waitingReason } from "./pods.ts";

const spec = { containers: [container("app", { image: "registry.example/web" })] };
const outage = "dial tcp 192.0.2.9:443: connect: connection refused";

async function start() {
  const registry: { error?: string } = {};
  const t = await startKubelet({ simulation: { registry: () => registry } });
  await t.createPod("web", spec);
  const first = containerStatusByName(await t.until("web", isReady), "app")!;
  const untilPullFails = (name: string, error: string) =>
    t.until(
      name,
      (pod) =>
        waitingReason(pod) === "ErrImagePull" && containerStatusByName(pod, "app")!.state!.waiting!.message === error,
    );
  return Object.assign(t, {
    registry,
    first,
    untilPullFails,
    crash: () => t.runtime.exit(first.containerID!.split("//")[1]!, 1),
  });
}

test("during a registry outage, a container restarts from its cached image, which other pods and image names cannot use", async () => {
  await using t = await start();
  t.registry.error = outage;
  t.crash();
  await t.restart();
  const restarted = await t.until(
    "web",
    (pod) => isReady(pod) && containerStatusByName(pod, "app")!.restartCount === 1,
  );
  expect(containerStatusByName(restarted, "app")!.imageID).toBe(t.first.imageID);

  await t.createPod("other", spec);
  await t.untilPullFails("other", outage);
  const patch = [{ op: "replace", path: "/spec/containers/0/image", value: "registry.example/next" }];
  await t.client.patch(resourceReferences.pods, { namespace: "default", name: "web" }, patch, { type: "json" });
  await t.untilPullFails("web", outage);
});

test("a container whose image pull was denied does not restart, even during a later outage", async () => {
  await using t = await start();
  t.registry.error = "unexpected status: 401 Unauthorized";
  t.crash();
  await t.untilPullFails("web", t.registry.error);
  t.registry.error = outage;
  await t.untilPullFails("web", outage);
});

test.each([
  "unexpected status from HEAD request to https://registry.example/v2: 429 Too Many Requests",
  "toomanyrequests: limit",
])(
  "under a rate limit, a new pod starts from the image that the registry has given to the same credentials: %s",
  async (error) => {
    await using t = await start();
    t.registry.error = error;
    await t.createPod("other", spec);
    expect(containerStatusByName(await t.until("other", isReady), "app")!.imageID).toBe(t.first.imageID);
    await t.createPod("next", { containers: [container("app", { image: "registry.example/next" })] });
    await t.untilPullFails("next", error);
  },
);
