/**
 * The test application and its traffic. `web` is a Deployment behind a Service and an Ingress, `data` has a volume, and
 * each node runs a `client`. No pod runs as root. The image is this binary, so no registry is needed.
 */
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "#lib/base/index.ts";
import { type Agent, selfImage } from "./agent.ts";
import { type ApiRequest, createAdminRequester } from "./api-request.ts";
import {
  requestEcho,
  type ChaosRequestResult,
  catchRequestError,
  type PodRequestResults,
  podPort,
  requestMsMax,
  serviceAddresses,
  volumePath,
} from "./requests.ts";

export type RequestKind = keyof PodRequestResults | "Ingress" | "node port";

export interface RequestOutcome {
  readonly kind: RequestKind;
  /** Absent if the request succeeded. */
  readonly error?: string;
}

export interface ReadyPod {
  readonly app: string;
  readonly node: string;
  readonly address: string;
}

export interface PodReadinessSummary {
  readonly ready: readonly ReadyPod[];
  /** The Deployment `web` has fewer ready pods than replicas. */
  readonly lacksReplicas: boolean;
  /** Each workload has exactly its pods, and all are ready. */
  readonly isComplete: boolean;
}

interface PodLine {
  readonly metadata: { readonly labels: { readonly app: string }; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName: string };
  readonly status: { readonly podIP: string; readonly conditions?: readonly { type: string; status: string }[] };
}

const replicas = 3;
const nodePort = 30080;

export class ChaosApplication {
  /** Whether the volume's write counter has ever gone backwards. */
  hasLostWrites = false;
  readonly #agents: readonly Agent[];
  readonly #directory: string;
  readonly #request: ApiRequest;
  #writes = 0;

  /** The agents must run. The application keeps its files in `directory`, which must not exist yet. */
  constructor(agents: readonly Agent[], directory: string) {
    this.#agents = agents;
    this.#directory = directory;
    this.#request = createAdminRequester(agents[0]!);
  }

  /** The cluster must have the image of this program. The volume is created on `volumeNode`. */
  async deploy(volumeNode: string): Promise<void> {
    mkdirSync(this.#directory);
    // The clients create their sockets here, and are not root.
    chmodSync(this.#directory, 0o1777);
    const path = join(this.#directory, "application.json");
    const items = objectsOf({ sockets: this.#directory, volumeNode });
    writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    await this.#agents[0]!.run(["apply", "-f", path]);
  }

  /** Makes one request of each kind at each powered machine. */
  async tryRound(): Promise<readonly RequestOutcome[]> {
    const machines = this.#agents.filter(({ hasPower }) => hasPower);
    return (await Promise.all(machines.map((agent) => this.#tryAt(agent)))).flat();
  }

  /** Rejects if the server at `address` does not answer. */
  async pods(address: string): Promise<PodReadinessSummary> {
    const response = await this.#request(address, "/api/v1/namespaces/default/pods", { method: "GET" });
    if (!response.ok) throw new Error(`failed to list pods: HTTP ${response.status}`);
    const { items } = (await response.json()) as { readonly items: readonly PodLine[] };
    const living = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    const ready = living
      .filter(({ status }) => status.conditions?.some((each) => each.type === "Ready" && each.status === "True"))
      .map(({ metadata, spec, status }) => ({ app: metadata.labels.app, node: spec.nodeName, address: status.podIP }));
    const count = (app: string): number => ready.filter((pod) => pod.app === app).length;
    const hasAll = count("web") === replicas && count("data") === 1 && count("client") === this.#agents.length;
    return { ready, lacksReplicas: count("web") < replicas, isComplete: hasAll && ready.length === living.length };
  }

  async #tryAt({ name, machine }: Agent): Promise<readonly RequestOutcome[]> {
    const writesBefore = this.#writes;
    const [inside, ingress, port] = await Promise.all([
      this.#askClient(name),
      catchRequestError(requestEcho(machine.address)),
      catchRequestError(requestEcho(`${machine.address}:${nodePort}`)),
    ]);
    const { writes } = inside.volume;
    if (writes !== undefined && writes <= writesBefore) this.hasLostWrites = true;
    this.#writes = Math.max(this.#writes, writes ?? 0);
    const outcomes: Record<RequestKind, ChaosRequestResult> = { ...inside, Ingress: ingress, "node port": port };
    return (Object.keys(outcomes) as RequestKind[]).map((kind) => {
      const { error } = outcomes[kind];
      const origin = kind in inside ? "from the pod on" : "from outside at";
      return error === undefined ? { kind } : { kind, error: `${kind} ${origin} ${name}: ${error}` };
    });
  }

  async #askClient(node: string): Promise<PodRequestResults> {
    try {
      const init = { unix: join(this.#directory, node), signal: AbortSignal.timeout(requestMsMax + 2_000) };
      return (await (await fetch("http://client/", { ...init, proxy: false })).json()) as PodRequestResults;
    } catch (error) {
      const outcome = { error: `the pod does not answer: ${errorMessage(error)}` };
      return { DNS: outcome, Service: outcome, volume: outcome };
    }
  }
}

function objectsOf({
  sockets,
  volumeNode,
}: {
  readonly sockets: string;
  readonly volumeNode: string;
}): readonly object[] {
  const hostname = "kubernetes.io/hostname";
  const ports = [{ port: 80, targetPort: podPort }];
  const spread = { maxSkew: 1, topologyKey: hostname, whenUnsatisfiable: "ScheduleAnyway" };
  return [
    buildManifest("v1", "Service", "web", {
      type: "NodePort",
      clusterIP: serviceAddresses.web,
      selector: { app: "web" },
      ports: [{ ...ports[0], nodePort }],
    }),
    buildManifest("v1", "Service", "data", { clusterIP: serviceAddresses.data, selector: { app: "data" }, ports }),
    buildManifest("networking.k8s.io/v1", "Ingress", "web", {
      defaultBackend: { service: { name: "web", port: { number: 80 } } },
    }),
    volumeClaim,
    buildManifest("apps/v1", "Deployment", "web", {
      replicas,
      ...chaosWorkloadSpec("web", {
        container: { readinessProbe },
        pod: { topologySpreadConstraints: [{ ...spread, labelSelector: { matchLabels: { app: "web" } } }] },
      }),
    }),
    buildManifest(
      "apps/v1",
      "Deployment",
      "data",
      chaosWorkloadSpec("data", {
        container: { readinessProbe, volumeMounts: [{ name: "data", mountPath: volumePath }] },
        pod: {
          nodeSelector: { [hostname]: volumeNode },
          volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
        },
      }),
    ),
    buildManifest(
      "apps/v1",
      "DaemonSet",
      "client",
      chaosWorkloadSpec("client", {
        container: {
          args: ["chaos-pod", "/sockets/$(NODE)"],
          env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
          volumeMounts: [{ name: "sockets", mountPath: "/sockets" }],
        },
        pod: { volumes: [{ name: "sockets", hostPath: { path: sockets } }] },
      }),
    ),
  ];
}

export const buildManifest = (apiVersion: string, kind: string, name: string, spec: object) => ({
  apiVersion,
  kind,
  metadata: { name },
  spec,
});

export const readinessProbe = { httpGet: { path: "/", port: podPort }, periodSeconds: 2, timeoutSeconds: 2 };

export const volumeClaim = buildManifest("v1", "PersistentVolumeClaim", "data", {
  accessModes: ["ReadWriteOnce"],
  resources: { requests: { storage: "10Mi" } },
});

export function chaosWorkloadSpec(
  app: string,
  { container, pod }: { readonly container: object; readonly pod: object },
): object {
  const containers = [
    { name: app, image: selfImage, imagePullPolicy: "IfNotPresent", args: ["chaos-pod"], ...container },
  ];
  const securityContext = { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 };
  return {
    selector: { matchLabels: { app } },
    template: { metadata: { labels: { app } }, spec: { securityContext, containers, ...pod } },
  };
}
