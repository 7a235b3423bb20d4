/** A kubelet on a simulated runtime, a fake clock and a real API server in memory. */
import type { Pod, PodSpec, PodStatus } from "#api/types/core.v1.ts";
import { createFakeWorld, type FakeWorld } from "#lib/base/fake-world.ts";
import { type Client, createClient, resourceReferences } from "#api/client/index.ts";
import {
  createKubelet,
  createInMemoryKubeletHost,
  type Kubelet,
  type KubeletOptions,
  type InMemoryKubeletHost,
} from "#node/kubelet/index.ts";
import { createSimulatedRuntime, type SimulatedRuntime, type SimulatedRuntimeOptions } from "#node/runtime/index.ts";
import type { ApiServerOptions } from "#apiserver/index.ts";
import { admin, startServer, type TestServer } from "../apiserver/harness.ts";

export const nodeName = "node-1";

export interface TestKubelet extends AsyncDisposable {
  readonly world: FakeWorld;
  readonly api: TestServer;
  readonly client: Client;
  readonly runtime: SimulatedRuntime;
  readonly host: InMemoryKubeletHost;
  readonly kubelet: Kubelet;
  /**
   * Selects kubelet requests that are dropped or stop receiving responses. The test's own requests are never dropped.
   */
  isLost: (request: Request) => boolean;
  /** Stops this kubelet and starts another one on the same machine, runtime and API. */
  restart(): Promise<Kubelet>;
  /** If `containers` is unset, the pod gets one container that mounts all its volumes. */
  createPod(name: string, spec: Partial<PodSpec>, metadata?: Partial<Pod["metadata"]>): Promise<Pod>;
  pod(name: string): Promise<Pod | undefined>;
  /** Advances the clock until the pod satisfies `wanted`. On failure, reports the pod's actual state. */
  until(name: string, wanted: (pod: Pod | undefined) => boolean, limits?: { readonly seconds?: number }): Promise<Pod>;
  untilPhase(name: string, phase: NonNullable<PodStatus["phase"]>): Promise<Pod>;
  /** Waits without moving the clock. */
  eventually(condition: () => boolean | Promise<boolean>): Promise<void>;
  /** Returns a pod's Events in order, as `reason: message`. */
  events(name: string): Promise<readonly string[]>;
}

export async function startKubelet(
  options: Partial<KubeletOptions> & {
    readonly simulation?: Partial<SimulatedRuntimeOptions>;
    readonly isAccepted?: ApiServerOptions["isAccepted"];
    readonly atEachStart?: (world: FakeWorld, client: Client) => Promise<Partial<KubeletOptions>>;
  } = {},
): Promise<TestKubelet> {
  const { simulation, isAccepted, atEachStart, ...overrides } = options;
  const world = createFakeWorld({ startMs: Date.UTC(2026, 0, 1) });
  const api = await startServer({ world, isAccepted, admitsPods: true });
  const { client } = api;
  let isLost: TestKubelet["isLost"] = () => false;
  const kubeletClient = createClient({
    transport: async (request) => {
      if (isLost(request)) throw new Error("cut off");
      return breakable(await api.server.handle(request, admin), () => isLost(request));
    },
    userAgent: "kubelet-test",
  });
  const runtime = createSimulatedRuntime({ world, images: ["busybox:1.36"], ...simulation });
  const host = createInMemoryKubeletHost();
  const make = async () =>
    createKubelet({
      world,
      client: kubeletClient,
      runtime,
      host,
      nodeName,
      directory: "/var/lib/kubelet",
      addresses: [
        { type: "InternalIP", address: "192.0.2.1" },
        { type: "Hostname", address: nodeName },
      ],
      clusterDns: ["10.43.0.10"],
      clusterDomain: "cluster.local",
      version: "v1.36.0+kubun",
      port: 10250,
      ...overrides,
      ...(await atEachStart?.(world, kubeletClient)),
    });
  let kubelet = await make();

  const eventually = async (condition: () => boolean | Promise<boolean>, what = () => "condition not met") => {
    // Counting iterations is not enough, because sockets and crypto wait for other threads, which a busy machine
    // delays.
    const endMs = performance.now() + 20_000;
    for (let round = 0; round < 2000 || performance.now() < endMs; round++) {
      if (await condition()) return;
      await turn();
    }
    throw new Error(what());
  };
  const start = async (each: Kubelet) => {
    let isStarted = false;
    const started = each.start().then(() => (isStarted = true));
    await eventually(
      () => isStarted,
      () => `kubelet does not start: ${JSON.stringify(world.logs.slice(-5))}`,
    );
    await started;
  };
  await start(kubelet);

  const pod = async (name: string): Promise<Pod | undefined> => {
    const answer = await api.call("GET", `/api/v1/namespaces/default/pods/${name}`);
    return answer.code === 200 ? (answer.body as Pod) : undefined;
  };
  const until: TestKubelet["until"] = async (name, wanted, { seconds = 120 } = {}) => {
    let last: Pod | undefined;
    for (let step = 0; step <= seconds * 4; step++) {
      // First run everything that needs no simulated time.
      for (let round = 0; round < 20; round++) {
        last = await pod(name);
        if (wanted(last)) return last!;
        await turn();
      }
      await world.advance(250);
    }
    throw new Error(`pod ${name} does not get there: ${JSON.stringify(last?.status ?? "gone", undefined, 1)}`);
  };

  return {
    world,
    api,
    client,
    runtime,
    host,
    get kubelet() {
      return kubelet;
    },
    get isLost() {
      return isLost;
    },
    set isLost(value) {
      isLost = value;
    },
    async restart() {
      await kubelet.stop();
      kubelet = await make();
      await start(kubelet);
      return kubelet;
    },
    async createPod(name, spec, metadata = {}) {
      const volumeMounts = spec.volumes?.map((volume) => ({ name: volume.name, mountPath: `/${volume.name}` }));
      return client.create(resourceReferences.pods, {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name, namespace: "default", ...metadata },
        spec: {
          nodeName,
          containers: [{ name: "app", image: "busybox:1.36", volumeMounts }],
          automountServiceAccountToken: false,
          ...spec,
        },
      });
    },
    pod,
    until,
    untilPhase: (name, phase) => until(name, (each) => each?.status?.phase === phase),
    eventually,
    events: (name) => eventsOf(client, name),
    async [Symbol.asyncDispose]() {
      await kubelet.stop();
      await api[Symbol.asyncDispose]();
    },
  };
}

async function eventsOf(client: Client, name: string): Promise<readonly string[]> {
  // The recorder writes events in the background: wait until no more of them come.
  for (let round = 0; round < 50; round++) await turn();
  const fieldSelector = `involvedObject.name=${name}`;
  const { items } = await client.list(resourceReferences.events, { namespace: "default", fieldSelector });
  return items
    .sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion))
    .map(({ reason, message }) => `${reason}: ${message}`);
}

/** Waits one event loop iteration. The API server's streams and crypto need more than microtasks. */
const turn = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

/** Breaks a watch at the first lost event. */
function breakable(response: Response, isBroken: () => boolean): Response {
  if (response.body === null) return response;
  const link = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      if (isBroken()) controller.error(new Error("cut off"));
      else controller.enqueue(chunk);
    },
  });
  return new Response(response.body.pipeThrough(link), response);
}
