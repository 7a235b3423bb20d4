/** `/healthz`, `/livez`, `/readyz`: named checks, one line each with `?verbose`. `/metrics/slis` has their results. */
import { unknownPath } from "#api/index.ts";
import { clusterIdHeader } from "#api/kubun/index.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { WatchCache } from "../cache/watch-cache.ts";

export interface HealthCheck {
  readonly name: string;
  /** Whether `/livez` also includes the check. */
  readonly livez: boolean;
  /** Returns undefined if healthy, and otherwise the reason. */
  check(endpoint?: Endpoint): string | undefined | Promise<string | undefined>;
}

/**
 * The server's startup steps. Each step lists the names of the kube-apiserver post-start hooks that it corresponds to,
 * because clients query health checks by those names. Admission, custom resources and aggregation read the watch cache
 * instead of using informers.
 */
const startSteps = {
  cache: {
    problem: "the watch cache has not been filled yet",
    hooks: [
      "generic-apiserver-start-informers",
      "storage-readiness",
      "start-apiserver-admission-initializer",
      "start-apiextensions-informers",
      "start-apiextensions-controllers",
      "crd-informer-synced",
      "start-kube-aggregator-informers",
      "apiservice-registration-controller",
      "apiservice-openapi-controller",
    ],
  },
  objects: {
    problem: "the bootstrap objects have not all been created yet",
    hooks: [
      "bootstrap",
      "bootstrap-controller",
      "start-system-namespaces-controller",
      "rbac/bootstrap-roles",
      "scheduling/bootstrap-system-priority-classes",
      "priority-and-fairness-config-producer",
      "start-service-ip-repair-controllers",
    ],
  },
  aggregation: {
    problem: "the aggregation layer has not started yet",
    hooks: [
      "kube-apiserver-autoregistration",
      "apiservice-status-local-available-controller",
      "apiservice-status-remote-available-controller",
      "start-cluster-authentication-info-controller",
    ],
  },
} as const;

export type StartupStep = keyof typeof startSteps;

export function serverHealthChecks(
  { storage, cache }: { readonly storage: Storage; readonly cache: WatchCache },
  state: { readonly isOpen: boolean; readonly completed: ReadonlySet<StartupStep> },
): readonly HealthCheck[] {
  const stepCheck = (name: string, step: StartupStep): HealthCheck => ({
    name,
    livez: true,
    check: () => (state.completed.has(step) ? undefined : startSteps[step].problem),
  });
  return [
    { name: "ping", livez: true, check: () => undefined },
    { name: "log", livez: true, check: () => undefined },
    // Clients ask for `/readyz/etcd` and `?exclude=etcd`, whatever the store is.
    { name: "etcd", livez: true, check: storeHealthCheck(storage) },
    { name: "informer-sync", livez: false, check: () => (cache.isReady ? undefined : "the watch cache is not filled") },
    ...(Object.keys(startSteps) as StartupStep[]).flatMap((step) =>
      startSteps[step].hooks.map((hook) => stepCheck(`poststarthook/${hook}`, step)),
    ),
    stepCheck("autoregister-completion", "aggregation"),
    { name: "shutdown", livez: false, check: () => (state.isOpen ? undefined : "process is shutting down") },
  ];
}

/** Restarting cannot restore quorum, so `/livez` reads only the server's local replica. */
export const storeHealthCheck =
  (storage: Storage) =>
  async (endpoint?: Endpoint): Promise<undefined> => {
    await storage.range({ key: "/registry/health", countOnly: true, serializable: endpoint === "livez" });
  };

type Endpoint = "healthz" | "livez" | "readyz";

export class HealthChecks {
  readonly #checks: readonly HealthCheck[];
  readonly #clusterId: string | undefined;
  readonly #registry = new Registry();
  readonly #last = this.#registry.gauge("kubernetes_healthcheck", "1 if the check succeeds");
  readonly #counts = this.#registry.counter("kubernetes_healthchecks_total", "Results of the check");

  constructor(checks: readonly HealthCheck[], clusterId?: string) {
    this.#clusterId = clusterId;
    this.#checks = checks;
  }

  /** If `name` is given, runs only that check. */
  async respond(endpoint: Endpoint, { searchParams: parameters }: URL, name?: string): Promise<Response> {
    const checks = this.#of(endpoint).filter((each) => (name ?? each.name) === each.name);
    if (checks.length === 0) throw unknownPath();
    const excluded = new Set(parameters.getAll("exclude"));
    const lines: string[] = [];
    let isHealthy = true;
    for (const each of checks) {
      if (excluded.has(each.name)) {
        lines.push(`[+]${each.name} excluded: ok`);
        continue;
      }
      const problem = await this.#run(endpoint, each);
      if (problem !== undefined) isHealthy = false;
      lines.push(problem === undefined ? `[+]${each.name} ok` : `[-]${each.name} failed: ${problem}`);
    }
    const summary = `${endpoint} check ${isHealthy ? "passed" : "failed"}\n`;
    const isVerbose = parameters.has("verbose") || !isHealthy;
    const response = text(isVerbose ? `${lines.join("\n")}\n${summary}` : "ok", isHealthy ? 200 : 500);
    if (this.#clusterId !== undefined) response.headers.set(clusterIdHeader, this.#clusterId);
    return response;
  }

  /** Runs all checks first, so that the results are current. */
  async metrics(): Promise<string> {
    for (const endpoint of ["livez", "readyz"] as const) {
      for (const each of this.#of(endpoint)) await this.#run(endpoint, each);
    }
    return this.#registry.format();
  }

  #of(endpoint: Endpoint): readonly HealthCheck[] {
    return this.#checks.filter(({ livez }) => endpoint !== "livez" || livez);
  }

  async #run(type: Endpoint, check: HealthCheck): Promise<string | undefined> {
    const problem = await healthCheckFailure(check, type);
    const { name } = check;
    const status = problem === undefined ? "success" : "error";
    this.#counts.add(1, formatLabels({ name, status, type }));
    this.#last.set(problem === undefined ? 1 : 0, formatLabels({ name, type }));
    return problem;
  }
}

export async function healthCheckFailure(
  check: Pick<HealthCheck, "check">,
  endpoint?: Endpoint,
): Promise<string | undefined> {
  try {
    return await check.check(endpoint);
  } catch (error) {
    return errorMessage(error);
  }
}

function text(body: string, status: number): Response {
  return new Response(body, {
    status,
    headers: { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" },
  });
}
