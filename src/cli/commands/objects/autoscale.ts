/** `agent autoscale`: creates a HorizontalPodAutoscaler for a workload. */
import { type Draft, groupVersion } from "#api/index.ts";
import type { HorizontalPodAutoscaler, MetricSpec } from "#api/types/autoscaling.v2.ts";
import { parseQuantityFlag } from "../../arguments/lists.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { selectObjects } from "../../arguments/targets.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { readObject } from "../../changes/change-objects.ts";
import { createFlags, createObject } from "../../changes/create-object.ts";
import { openSession } from "../../connection/session.ts";
import { tryEach, UsageError } from "../../errors.ts";
import { createResultPrinter } from "../../output/result-printer.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("autoscale [resource...]", "scale a workload with its CPU or memory usage")
  .usage("TYPE NAME --max COUNT [flags]")
  .option("--min <count>", "minimum number of pods (default: 1)")
  .option("--max <count>", "maximum number of pods")
  .option("--cpu <target>", "average CPU usage per pod, such as 500m, or 70% of its request")
  .option("--memory <target>", "average memory usage per pod, such as 200Mi, or 70% of its request")
  .hiddenOption("--cpu-percent <number>")
  .option("--name <name>", "name of the autoscaler (default: the workload's name)")
  .with(manifestFlags)
  .with(createFlags)
  .examples("agent autoscale deployment web --min 2 --max 10 --cpu 70%");

type Options = OptionsOf<typeof syntax>;

export const autoscaleCommand = syntax.runs("non-destructive", autoscale);

async function autoscale(io: Io, words: readonly string[], options: Options): Promise<void> {
  const settings = settingsOf(options);
  const print = await createResultPrinter(io, options);
  const session = await openSession(io, options);

  await tryEach(await selectObjects(io, session, words, options), async (chosen) => {
    await readObject(session, chosen, "scale"); // throws NotFound unless the object exists and can be scaled
    const { name, namespace } = chosen.name;
    const scaleTargetRef = { apiVersion: groupVersion(chosen.resource), kind: chosen.resource.kind, name };
    const object: Draft<HorizontalPodAutoscaler> = {
      apiVersion: "autoscaling/v2",
      kind: "HorizontalPodAutoscaler",
      metadata: { name: options.name ?? name, ...(namespace !== session.namespace && { namespace }) },
      spec: { scaleTargetRef, ...settings },
      status: { desiredReplicas: 0 },
    };
    await createObject(io, options, { object, command: "autoscale", outcome: "autoscaled", session, print });
  });
}

function settingsOf({ min, max, cpu, cpuPercent, memory }: Options) {
  if (max === undefined) throw new UsageError("specify the maximum number of pods, as in --max 10");
  if (cpu && cpuPercent) throw new UsageError("specify either --cpu or --cpu-percent");
  const minReplicas = parseIntegerFlag("--min", min ?? "0") || undefined;
  const maxReplicas = parseIntegerFlag("--max", max, { min: minReplicas ?? 1 });
  const metrics = [...metricsOf("cpu", cpuPercent ? `${cpuPercent}%` : cpu), ...metricsOf("memory", memory)];
  return { minReplicas, maxReplicas, ...(metrics.length > 0 && { metrics }) };
}

/** A number without a unit means millicores or mebibytes. */
function metricsOf(name: "cpu" | "memory", text: string | undefined): MetricSpec[] {
  if (!text) return [];
  const unit = /^[\d.]+$/.test(text) ? { cpu: "m", memory: "Mi" }[name] : "";
  const target = text.endsWith("%")
    ? { type: "Utilization", averageUtilization: parseIntegerFlag(`--${name}`, text.slice(0, -1), { min: 1 }) }
    : { type: "AverageValue", averageValue: parseQuantityFlag(`--${name}`, text + unit) };
  return [{ type: "Resource", resource: { name, target } }];
}
