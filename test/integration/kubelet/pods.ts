/** Containers for test pods, and helpers for reading pod status. */
import type { Container, Pod } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { ContainerScript } from "#node/runtime/index.ts";
import type { TestKubelet } from "./harness.ts";

export const image = "busybox:1.36";
export const container = (name: string, extra: Partial<Container> = {}): Container => ({ name, image, ...extra });
export const scriptsByContainer = (scripts: Readonly<Record<string, ContainerScript>>) => ({
  script: ({ name }: { readonly name: string }) => scripts[name] ?? {},
});
export const containerStatusByName = (pod: Pod | undefined, name: string) =>
  [
    ...(pod?.status?.initContainerStatuses ?? []),
    ...(pod?.status?.containerStatuses ?? []),
    ...(pod?.status?.ephemeralContainerStatuses ?? []),
  ].find((each) => each.name === name);
export const isReady = (pod: Pod | undefined) =>
  pod?.status?.conditions?.some(({ type, status }) => type === "Ready" && status === "True") ?? false;
export const waitingReason = (pod: Pod | undefined, name = "app") =>
  containerStatusByName(pod, name)?.state?.waiting?.reason;
export const deleteTestPod = (t: TestKubelet, name: string) =>
  t.client.delete(resourceReferences.pods, { name, namespace: "default" });
export const containerNamesInState = async (t: TestKubelet, state: string) =>
  (await t.runtime.listContainers()).filter((each) => each.state === state).map(({ name }) => name);
export const readContainerConfig = async (t: TestKubelet, name = "app") =>
  t.runtime.configOf((await t.runtime.listContainers()).find((each) => each.name === name)!.id);
