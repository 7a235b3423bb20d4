/** `/healthz`, `/livez`, `/readyz`: named checks, one line each with `?verbose`. `/metrics/slis` has their results. */
import { unknownPath } from "#api/index.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { WatchCache } from "../cache/watch-cache.ts";

export interface HealthCheck {
  readonly name: string;
  /** `livez` says whether `/livez` has the check, too. */
  readonly livez: boolean;
  /** Returns undefined when healthy, else why not. */
  check(): string | undefined | Promise<string | undefined>;
}

export function serverChecks(
  { storage, cache }: { readonly storage: Storage; readonly cache: WatchCache },
  state: { readonly isOpen: boolean; readonly isBootstrapped: boolean },
): readonly HealthCheck[] {
  return [
    { name: "ping", livez: true, check: () => undefined },
    { name: "log", livez: true, check: () => undefined },
    // Clients ask for `/readyz/etcd` and `?exclude=etcd`, whatever the store is.
    { name: "etcd", livez: false, check: storeCheck(storage) },
    { name: "informer-sync", livez: false, check: () => (cache.isReady ? undefined : "the watch cache is not filled") },
    {
      name: "poststarthook/bootstrap",
      livez: false,
      check: () => (state.isBootstrapped ? undefined : "not all objects that every cluster has exist"),
    },
    { name: "shutdown", livez: false, check: () => (state.isOpen ? undefined : "process is shutting down") },
  ];
}

export const storeCheck = (storage: Storage) => async (): Promise<undefined> => {
  await storage.range({ key: "/registry/health", countOnly: true });
};

type Endpoint = "healthz" | "livez" | "readyz";

export class HealthChecks {
  readonly #checks: readonly HealthCheck[];
  readonly #registry = new Registry();
  readonly #last = this.#registry.gauge("kubernetes_healthcheck", "1 if the check succeeds");
  readonly #counts = this.#registry.counter("kubernetes_healthchecks_total", "Results of the check");

  constructor(checks: readonly HealthCheck[]) {
    this.#checks = checks;
  }

  /** If `name` is given, the response is that of this check alone. */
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
    return text(isVerbose ? `${lines.join("\n")}\n${summary}` : "ok", isHealthy ? 200 : 500);
  }

  /** Runs all checks, so that the results are those of now. */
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
    const problem = await problemOf(check);
    const { name } = check;
    const status = problem === undefined ? "success" : "error";
    this.#counts.add(1, formatLabels({ name, status, type }));
    this.#last.set(problem === undefined ? 1 : 0, formatLabels({ name, type }));
    return problem;
  }
}

export async function problemOf(check: Pick<HealthCheck, "check">): Promise<string | undefined> {
  try {
    return await check.check();
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function text(body: string, status: number): Response {
  return new Response(body, {
    status,
    headers: { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" },
  });
}
