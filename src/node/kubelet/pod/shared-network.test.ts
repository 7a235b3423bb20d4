import { expect, test } from "bun:test";
import { sharedNetworkAnnotation } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { RuntimePod } from "./runtime-cache.ts";
import { isSandboxOutdated } from "./shared-network.ts";

test("a pod that shares its network replaces a sandbox from a kubelet that could not offer it", () => {
  const annotations = { [sharedNetworkAnnotation]: "shop/vpn" };
  const pod = { metadata: { annotations }, spec: { containers: [{ name: "vpn" }] } } as unknown as Pod;
  const isOutdated = (...sandboxes: object[]) =>
    isSandboxOutdated(pod, { sandboxes, containers: [] } as unknown as RuntimePod, []);
  expect([isOutdated({ annotations: {} }), isOutdated({ annotations }), isOutdated()]).toEqual([true, false, false]);
});
