/** Benchmarks in-process API requests against a durable store, which measures their cost without the network. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { type ControlPlaneOptions, startControlPlane } from "./control-plane.ts";
import { quantile, roundToSignificant } from "./statistics.ts";
import { inParallel } from "./in-parallel.ts";

export interface ApiBenchOptions extends ControlPlaneOptions {
  /** Number of pods created beforehand. */
  readonly objects: number;
  /** Number of concurrent requests. List requests always run sequentially. */
  readonly concurrency: number;
  readonly secondsEach: number;
  readonly onProgress: (what: string) => void;
}

/** Results by name. Names include the unit, as in `patchP99Ms`. */
export type ApiBenchResults = Readonly<Record<string, number>>;

const { configMaps, pods, serviceAccounts } = resourceReferences;
const namespace = "default";

export async function runApiBench(options: ApiBenchOptions): Promise<ApiBenchResults> {
  const { objects, concurrency, onProgress } = options;
  const plane = await startControlPlane(options);
  try {
    const { client } = plane;
    onProgress(`creating ${objects} pods`);
    await client.create(serviceAccounts, { metadata: { name: "default", namespace } });
    await inParallel(objects, concurrency, (index) => client.create(pods, pod(index)));
    const results: Record<string, number> = { objects, concurrency };
    for (const [name, { isSequential = false, once }] of Object.entries(operations(client, objects))) {
      onProgress(name);
      Object.assign(results, await measure(options, name, isSequential ? 1 : concurrency, once));
    }
    return results;
  } finally {
    await plane.close();
  }
}

interface Operation {
  readonly isSequential?: boolean;
  readonly once: (serial: number) => Promise<unknown>;
}

function operations(client: Client, objects: number): Readonly<Record<string, Operation>> {
  const any = (serial: number) => ({ name: `pod-${(serial * 7_919) % objects}`, namespace });
  return {
    get: { once: (serial) => client.get(pods, any(serial)) },
    create: {
      once: (serial) =>
        client.create(configMaps, { metadata: { name: `made-${serial}`, namespace }, data: { a: "b" } }),
    },
    patch: {
      once: (serial) => {
        const patch = { metadata: { annotations: { "example.com/serial": String(serial) } } };
        return client.patch(pods, any(serial), patch, { type: "strategic" });
      },
    },
    list: { isSequential: true, once: () => client.list(pods, { namespace }) },
    list500: { isSequential: true, once: () => client.list(pods, { namespace, limit: 500 }) },
  };
}

async function measure(
  { world: { clock }, secondsEach }: ApiBenchOptions,
  name: string,
  parallel: number,
  once: Operation["once"],
): Promise<ApiBenchResults> {
  const latenciesMs: number[] = [];
  const startMs = clock.monotonicMs();
  let serial = 0;
  const work = async () => {
    while (clock.monotonicMs() - startMs < secondsEach * 1_000) {
      const beganMs = clock.monotonicMs();
      await once(serial++);
      latenciesMs.push(clock.monotonicMs() - beganMs);
    }
  };
  await Promise.all(Array.from({ length: parallel }, work));
  const seconds = (clock.monotonicMs() - startMs) / 1_000;
  return {
    [`${name}PerSecond`]: roundToSignificant(latenciesMs.length / seconds),
    [`${name}P50Ms`]: roundToSignificant(quantile(latenciesMs, 0.5)),
    [`${name}P99Ms`]: roundToSignificant(quantile(latenciesMs, 0.99)),
  };
}

function pod(index: number) {
  const containers = [{ name: "main", image: "registry.k8s.io/pause:3.10" }];
  return {
    metadata: { name: `pod-${index}`, namespace },
    spec: { automountServiceAccountToken: false, containers },
  };
}
