/** The kubelet's metrics endpoints and its Summary API. */
import type { Pod } from "#api/types/core.v1.ts";
import { repeat } from "#lib/base/index.ts";
import { formatCacheMetrics } from "#lib/cache/index.ts";
import { formatCadvisorMetrics } from "./cadvisor-metrics.ts";
import { formatKubeletMetrics, type KubeletMetricsInput } from "./kubelet-metrics.ts";
import type { InstrumentedRuntime } from "./instrumented-runtime.ts";
import type { ProbeCounts } from "./probe-metrics.ts";
import { formatResourceMetrics, formatScrapeErrors } from "./resource-metrics.ts";
import { type NodeSample, type PvcUsageSample, createSampler, type SamplerOptions } from "./sampler.ts";
import { statsSummaryOf } from "./summary.ts";
import type { TerminationCounts } from "./termination-metrics.ts";
import { historyPeriodMs, UsageHistory } from "./usage-history.ts";
import type { PodWorkerMetrics } from "./pod-worker-metrics.ts";

export interface StatsProvider {
  /** Each returns the Prometheus text format. */
  readonly metrics: Readonly<Record<"kubelet" | "cadvisor" | "probes" | "resource", () => Promise<string>>>;
  summary(options: { readonly onlyCpuAndMemory: boolean }): Promise<object>;
  readonly history: Pick<UsageHistory, "since">;
  readonly sample: () => Promise<NodeSample>;
  stop(): void;
}

export interface StatsProviderOptions extends Omit<SamplerOptions, "runtime"> {
  readonly version: string;
  readonly measured: InstrumentedRuntime;
  readonly work: PodWorkerMetrics;
  readonly volumeCounts: () => KubeletMetricsInput["volumeCounts"];
  /** Never rejects, and does not wait for a hung volume. */
  readonly claimsOf: (pod: Pod) => Promise<readonly PvcUsageSample[]>;
  readonly probes: ProbeCounts;
  readonly terminations: TerminationCounts;
  readonly pods: () => Iterable<Pod>;
  readonly moreMetrics?: (() => Promise<string>) | undefined;
}

export function createStatsProvider(options: StatsProviderOptions): StatsProvider {
  const { world, nodeName, version, measured, probes, terminations } = options;
  const { runtime } = measured;
  const sampler = createSampler({ ...options, runtime });
  const history = new UsageHistory();
  return {
    history,
    sample: () => sampler.current(),
    stop: repeat(world.clock, historyPeriodMs, () =>
      sampler.current().then(
        (sample) => history.add(sample),
        (error: unknown) => world.log.debug("failed to sample usage for the history", { error }),
      ),
    ),
    metrics: {
      async kubelet() {
        const sample = await sampler.current();
        const [sandboxes, containers] = await Promise.all([runtime.listSandboxes(), runtime.listContainers()]);
        // Only this report includes claims, because measuring a claim can mean walking its files.
        const podClaims = await Promise.all(
          sample.pods.map(async ({ pod }) => ({ pod, claims: await options.claimsOf(pod) })),
        );
        const volumeCounts = options.volumeCounts();
        const own = formatKubeletMetrics({ nodeName, version, sandboxes, containers, sample, podClaims, volumeCounts });
        const more = (await options.moreMetrics?.()) ?? "";
        return (
          own + options.work.format() + terminations.format() + measured.formatMetrics() + formatCacheMetrics() + more
        );
      },
      cadvisor: async () => formatCadvisorMetrics(await sampler.current()),
      probes: async () => probes.format(options.pods()),
      async resource() {
        try {
          return formatResourceMetrics(await sampler.current());
        } catch (error) {
          world.log.warn("failed to read container usage", { error });
          return formatScrapeErrors(1);
        }
      },
    },
    async summary({ onlyCpuAndMemory }) {
      const sample = await sampler.current();
      const images = await runtime.images.list();
      const imageBytes = images.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      const { pidsMax } = sample.machine;
      return statsSummaryOf({ sample, previous: sampler.previous, imageBytes, pidsMax, onlyCpuAndMemory });
    },
  };
}
