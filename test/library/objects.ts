/** Shared objects and wait helpers for the library tests. */
import { isConditionTrue } from "#api/index.ts";
import type { Container, Pod, PodSpec } from "#api/types/core.v1.ts";
import { type Cluster, resources } from "#lab/library/public.ts";

export const templateOf = (name: string, container: Partial<Container> = {}, spec: Partial<PodSpec> = {}) => ({
  metadata: { labels: { app: name } },
  spec: { containers: [{ name, image: name, ...container }], ...spec },
});

export const podOf = (...[name, ...rest]: Parameters<typeof templateOf>) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: templateOf(name, ...rest).spec,
});

export const deploymentOf = (replicas: number, ...template: Parameters<typeof templateOf>) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: template[0] },
  spec: { replicas, selector: { matchLabels: { app: template[0] } }, template: templateOf(...template) },
});

export const serviceOf = (name: string, spec: object = {}) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name },
  spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 8080 }], ...spec },
});

export const listClusterPods = async ({ client }: Cluster): Promise<Pod[]> => (await client.list(resources.pods)).items;

/** Waits until exactly `count` pods are ready, and all satisfy `accepts`. */
export const waitForReadyPods = (
  cluster: Cluster,
  count: number,
  accepts: (pod: Pod) => boolean = () => true,
): Promise<Pod[]> =>
  cluster.waitFor(async () => {
    const ready = (await listClusterPods(cluster)).filter(({ status }) => isConditionTrue(status?.conditions, "Ready"));
    return ready.length === count && ready.every(accepts) ? ready : undefined;
  });

export const responseTextOf = async (response: Promise<Response>): Promise<string> => (await response).text();

export const fetchPodLog = (cluster: Cluster, pod: string, query = ""): Promise<string> =>
  responseTextOf(cluster.fetch(`/api/v1/namespaces/default/pods/${pod}/log${query}`));
