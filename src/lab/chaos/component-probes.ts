/** Clients of one node's components. Each repeats one kind of request and records its latency. */
import { Resolver } from "node:dns/promises";
import { sleep, type World } from "#lib/base/index.ts";
import { type Agent, dnsAddress } from "./agent.ts";
import { type ApiRequestInit, createAdminRequester } from "./api-request.ts";
import type { Machine } from "./segment.ts";

/**
 * The component that a client depends on. `pods` means only what works without the agent, such as containers and
 * firewall rules.
 */
export type FaultDomain = "api" | "kubelet" | "services" | "controllers" | "scheduler" | "pods";

export interface ComponentProbeResult {
  readonly startedMs: number;
  readonly tookMs: number;
  /** Absent on success. */
  readonly error?: string;
}

export interface ComponentProbe {
  readonly name: string;
  readonly part: FaultDomain;
  readonly ask: () => Promise<void>;
}

const pauseMs = 100;
const timeoutMs = 10_000;
const pods = "/api/v1/namespaces/default/pods";
const configMaps = "/api/v1/namespaces/default/configmaps";
const deployment = "/apis/apps/v1/namespaces/default/deployments/web";

/** `serviceAddress` is the cluster IP of the `web` Service. */
export function componentProbes(agent: Agent<Machine>, serviceAddress: string): readonly ComponentProbe[] {
  const request = createAdminRequester(agent);
  const call = async (path: string, init: ApiRequestInit = { method: "GET" }): Promise<Response> => {
    const response = await request(agent.machine.address, path, init);
    if (!response.ok) throw new Error(`${init.method} ${path}: ${response.status} ${await response.text()}`);
    return response;
  };
  const send = (method: string, path: string, body: object, contentType?: string) =>
    call(path, { method, body: JSON.stringify(body), ...(contentType === undefined ? {} : { contentType }) });
  let count = 0;
  return [
    {
      name: "writes to the API",
      part: "api",
      async ask() {
        const name = `parts-${count++}`;
        await send("POST", configMaps, { metadata: { name } });
        await call(`${configMaps}/${name}`, { method: "DELETE" });
      },
    },
    {
      name: "logs of a pod",
      part: "kubelet",
      ask: async () => {
        await (await call(`${pods}/web/log`)).text();
      },
    },
    {
      name: "DNS",
      part: "services",
      async ask() {
        const resolver = new Resolver({ timeout: timeoutMs, tries: 1 });
        resolver.setServers([dnsAddress]);
        const [found] = await resolver.resolve4("web.default.svc.cluster.local");
        if (found !== serviceAddress) throw new Error(`DNS answers ${found}, not ${serviceAddress}`);
      },
    },
    {
      name: "requests to a Service",
      part: "pods",
      async ask() {
        const init = { headers: { connection: "close" }, keepalive: false, signal: AbortSignal.timeout(timeoutMs) };
        const response = await fetch(`http://${serviceAddress}/`, { ...init, proxy: false });
        if (!response.ok) throw new Error(`HTTP ${response.status}`);
      },
    },
    {
      name: "changes of a Deployment",
      part: "controllers",
      async ask() {
        const patch = { spec: { minReadySeconds: count++ % 2 } };
        const changed = await send("PATCH", deployment, patch, "application/merge-patch+json");
        const { metadata } = (await changed.json()) as { metadata: { generation: number } };
        await until(async () => {
          const { status } = (await (await call(deployment)).json()) as { status?: { observedGeneration?: number } };
          return (status?.observedGeneration ?? 0) >= metadata.generation;
        });
      },
    },
    {
      name: "pods without a place",
      part: "scheduler",
      async ask() {
        const path = `${pods}/parts-${count++}`;
        const containers = [{ name: "main", image: "example.com/none" }];
        const spec = { containers, nodeSelector: { "example.com/place": "none" } };
        await send("POST", pods, { metadata: { name: path.slice(pods.length + 1) }, spec });
        await until(async () => {
          const pod = (await (await call(path)).json()) as { status?: { conditions?: { type: string }[] } };
          return pod.status?.conditions?.some(({ type }) => type === "PodScheduled") ?? false;
        });
        await call(`${path}?gracePeriodSeconds=0`, { method: "DELETE" });
      },
    },
  ];
}

async function until(isDone: () => Promise<boolean>): Promise<void> {
  const untilMs = performance.now() + timeoutMs;
  while (!(await isDone())) {
    if (performance.now() > untilMs) throw new Error("timed out waiting for the change");
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Repeats one client's request until `signal` aborts. */
export async function repeatRequests(
  { clock }: Pick<World, "clock">,
  { ask }: ComponentProbe,
  signal: AbortSignal,
): Promise<readonly ComponentProbeResult[]> {
  const answers: ComponentProbeResult[] = [];
  while (!signal.aborted) {
    const startedMs = clock.monotonicMs();
    const error = await ask().then(
      () => undefined,
      (reason: unknown) => String(reason),
    );
    const tookMs = clock.monotonicMs() - startedMs;
    answers.push({ startedMs, tookMs, ...(error === undefined ? {} : { error }) });
    await sleep(clock, pauseMs);
  }
  return answers;
}
