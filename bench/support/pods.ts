/** Starts real pods for network benchmarks. */
import { readdirSync, readFileSync } from "node:fs";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { agentPath, type Cluster, run } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";

export async function buildImage({ dataDirectory }: Cluster): Promise<void> {
  const { code, stderr } = await run([agentPath, "image", "build-self", "--data-dir", dataDirectory], {
    timeoutMs: 300_000,
  });
  if (code !== 0) throw new Error(stderr);
}

/** Returns the path of the pod's network namespace. */
export function podNetnsPath({ metadata: { uid } }: Pod): string {
  const pid = readdirSync("/proc").find((entry) => {
    if (!/^\d+$/.test(entry)) return false;
    try {
      return readFileSync(`/proc/${entry}/cgroup`, "utf8").includes(uid!);
    } catch {
      return false; // The process has exited.
    }
  });
  return `/proc/${pid}/ns/net`;
}

/** Starts a pod that runs `agent hello` on port 8080 with the label `app`, and waits until it is running. */
export async function startPod(client: Client, name: string, app: string): Promise<Pod> {
  const { pods } = resourceReferences;
  await client.create(pods, {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "default", labels: { app } },
    spec: {
      terminationGracePeriodSeconds: 0,
      containers: [{ name, image: "kubun.local/agent:latest", args: ["hello"], imagePullPolicy: "IfNotPresent" }],
    },
  });
  return eventually(`pod ${name} runs`, async () => {
    const pod = await client.get(pods, { name, namespace: "default" });
    return pod.status?.phase === "Running" && pod;
  });
}
