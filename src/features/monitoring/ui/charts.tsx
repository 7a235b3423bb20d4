/** The metrics history of a Monitoring tab. */
import { useMemo, useState } from "preact/hooks";
import { Card, Chart, type ChartMark, Notice, StatusBadge } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";
import { formatCores } from "#dashboard/model/index.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import type { MetricName, MetricsHistory } from "../api/index.ts";
import type { TimeRange } from "./model/range.ts";
import { bridgeSamples } from "./model/samples.ts";
import { selectRange } from "./range-picker.tsx";
import { formatMinute } from "./shared.tsx";

interface ChartDefinition {
  readonly metric: MetricName;
  readonly title: string;
  readonly color: string;
  readonly format: (value: number) => string;
  readonly axisMin?: number;
}

const storageSampleMs = 10 * 60_000;
const markTones = ["bad", "busy", "good", "idle"] as const;

const rounded = (value: number) => Number(value.toPrecision(value < 1 ? 2 : 3));
const formatRate = (rate: number) => `${rounded(rate)}/s`;
const formatLatency = (seconds: number) => (seconds < 1 ? `${rounded(seconds * 1000)} ms` : `${rounded(seconds)} s`);

const definitions = (): readonly ChartDefinition[] => [
  { metric: "requestsPerSecond", title: t.requestRate, color: "series-5", format: formatRate, axisMin: 0.1 },
  { metric: "errorsPerSecond", title: t.errorRate, color: "bad-mark", format: formatRate, axisMin: 0.1 },
  { metric: "latencyP95Seconds", title: t.latency, color: "series-2", format: formatLatency },
  { metric: "cpuCores", title: t.cpu, color: "cpu", format: formatCores },
  { metric: "memoryBytes", title: t.memory, color: "memory", format: formatBinaryBytes, axisMin: 1024 },
  { metric: "restarts", title: t.restarts, color: "series-3", format: String, axisMin: 1 },
  { metric: "storageBytes", title: t.storageUsed, color: "memory", format: formatBinaryBytes, axisMin: 1024 },
];

interface ChartsProps {
  /** The response to a query with `sum`. */
  readonly history: MetricsHistory;
  readonly range: TimeRange;
  readonly marks: readonly ChartMark[];
}

export function MetricCharts(props: ChartsProps) {
  const measured = definitions().filter(({ metric }) =>
    props.history.series[0]?.values[metric]?.some((value) => value !== null),
  );
  if (measured.length === 0) return <Notice tone="idle">{t.notMeasured}</Notice>;
  return (
    <>
      {props.marks.length > 0 && (
        <div class="actions">
          {markTones.map((tone) => (
            <StatusBadge tone={tone}>{t.markLegend[tone]}</StatusBadge>
          ))}
          <span class="muted">{t.markHint}</span>
        </div>
      )}
      <div class="charts">
        {measured.map((each) => (
          <MetricChart key={each.metric} {...props} {...each} />
        ))}
      </div>
    </>
  );
}

function MetricChart({ history, metric, title, ...chart }: ChartsProps & ChartDefinition) {
  const [pointed, setPointed] = useState<number | undefined>(undefined);
  const { startMs, stepMs, series } = history;
  const intervals = bridgeSamples(series[0]!.values[metric]!, metric === "storageBytes" ? storageSampleMs / stepMs : 1);
  // Each interval gets a point at both ends, so that a single one, such as a Job's run, is visible.
  const points = useMemo(
    () => ({
      timesMs: intervals.flatMap((_, index) => [startMs + index * stepMs, startMs + (index + 1) * stepMs - 1]),
      values: intervals.flatMap((value) => [value, value]),
    }),
    [history],
  );
  const numbers = intervals.filter((value) => value !== null);
  const [label, summary] =
    metric === "restarts" ? [t.total, numbers.reduce((sum, value) => sum + value)] : [t.peak, Math.max(...numbers)];
  const value = points.values[pointed ?? -1] ?? undefined;
  const aside = (
    <span class="muted">
      {value === undefined ? label : formatMinute(points.timesMs[pointed!]!)}{" "}
      <strong>{chart.format(value ?? summary)}</strong>
    </span>
  );
  return (
    <Card title={title} aside={aside}>
      <Chart
        {...chart}
        {...points}
        description={`${title}: ${label} ${chart.format(summary)}`}
        onPoint={setPointed}
        onSelect={selectRange}
      />
      {metric === "memoryBytes" && <p class="card-foot">{t.memorySampling}</p>}
    </Card>
  );
}
