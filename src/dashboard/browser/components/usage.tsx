/** CPU and memory usage charts. */
import { useMemo, useState } from "preact/hooks";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { formatCores } from "../../model/format.ts";
import type { CpuAndMemory, UsageDataPoint } from "../../model/usage.ts";
import { type UsageSamples, type UsageScope, useUsage } from "../state/measurements.ts";
import { isViewingHistory, viewedTimeMs } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { Card, EmptyState, formatDateTime, lazy } from "./basics.tsx";

export const Chart = lazy(async () => (await import("./chart.tsx")).Chart);

interface UsageProps {
  readonly subject: UsageScope;
  readonly measurements: UsageSamples;
  /** What the usage is compared with, such as the capacity. */
  readonly bound?: CpuAndMemory;
  readonly describeBound?: (amount: string) => string;
}

export function UsageCharts({ subject, measurements, bound, describeBound = t.ofCapacity }: UsageProps) {
  const all = useUsage(subject, measurements);
  const untilMs = isViewingHistory.value ? viewedTimeMs() : Infinity;
  const points = useMemo(() => all.filter(([timeMs]) => timeMs <= untilMs), [all, untilMs]);
  return (
    <div class="pair">
      <Course
        title={t.cpu}
        color="cpu"
        points={points}
        note={bound?.cores ? describeBound(formatCores(bound.cores)) : ""}
      />
      <Course
        title={t.memory}
        color="memory"
        points={points}
        note={bound?.bytes ? describeBound(formatBinaryBytes(bound.bytes)) : ""}
      />
    </div>
  );
}

interface CourseProps {
  readonly title: string;
  readonly color: "cpu" | "memory";
  readonly points: readonly UsageDataPoint[];
  readonly note: string;
}

function Course({ title, color, points, note }: CourseProps) {
  const [pointed, setPointed] = useState<number | undefined>(undefined);
  const [field, format] = color === "cpu" ? ([1, formatCores] as const) : ([2, formatBinaryBytes] as const);
  const [timesMs, values] = useMemo(() => [points.map(([ms]) => ms), points.map((each) => each[field])], [points]);
  const shown = points[pointed ?? -1] ?? points.at(-1);
  if (shown === undefined)
    return (
      <Card title={title}>
        <div class="chart">
          <EmptyState>{t.notMeasured}</EmptyState>
        </div>
      </Card>
    );
  const description = t.chartDescription({
    title,
    now: format(values.at(-1)!),
    most: format(Math.max(...values)),
    since: formatDateTime(timesMs[0]!),
  });
  const amount = (
    <span class="muted">
      <strong>{format(shown[field])}</strong> {pointed === undefined ? note : formatDateTime(shown[0])}
    </span>
  );
  return (
    <Card title={title} aside={amount}>
      <Chart
        description={description}
        timesMs={timesMs}
        values={values}
        color={color}
        format={format}
        onPoint={setPointed}
      />
    </Card>
  );
}
