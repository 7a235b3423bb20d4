/** A time series chart, drawn with uPlot. */
import { useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { styleToken, isDark, language } from "../state/preferences.ts";

export interface ChartProps {
  /** Text alternative for screen readers. */
  readonly description: string;
  readonly timesMs: readonly number[];
  /** Null leaves a gap. */
  readonly values: readonly (number | null)[];
  /** A name from tokens.css. `memory` also selects axis steps for bytes. */
  readonly color: string;
  /** The smallest upper end of the value axis. With 1, the axis has only whole numbers. */
  readonly axisMin?: number | undefined;
  /** The default is the range of `timesMs`. */
  readonly range?: ChartRange;
  readonly marks?: readonly ChartMark[];
  /** Receives the range that the user dragged across. */
  readonly onSelect?: (range: ChartRange) => void;
  readonly format: (value: number) => string;
  /** Receives the index of the point under the pointer, or undefined. */
  readonly onPoint: (index: number | undefined) => void;
}

interface ChartRange {
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** A bar above the chart with a dashed line at its start, or only the line if the range is empty. */
export interface ChartMark extends ChartRange {
  readonly color: string;
}

const dragMinPixels = 6;
const timeSteps = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880, 5760].map((minutes) => minutes * 60);
/** Overlapping periods are drawn in separate lanes. */
const lanes = { count: 4, height: 5 };
const height = 150;
const spanMinSeconds = 300;
/** One millicore. In a smaller range, several ticks would round to the same label. */
const rangeMin = 0.001;
/** Axis steps for byte values. */
const powersOfTwo = Array.from({ length: 50 }, (_, power) => 2 ** power);

export function Chart(props: ChartProps) {
  const { description, timesMs, values, marks } = props;
  const latest = useRef(props);
  latest.current = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const data: uPlot.AlignedData = [timesMs.map((ms) => ms / 1000), [...values]];
  useLayoutEffect(() => {
    const element = holder.current!;
    const made = new uPlot({ ...optionsOf(latest), width: element.clientWidth, height }, data, element);
    if (props.onSelect) selectOnDrag(made, (range) => latest.current.onSelect!(range));
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    plot.current = made;
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [isDark.value]);
  useLayoutEffect(() => plot.current!.setData(data), [timesMs, values, marks]);
  return <div class="chart" ref={holder} role="img" aria-label={description} />;
}

const spanOf = (first: number, last: number): uPlot.Range.MinMax => [Math.min(first, last - spanMinSeconds), last];

/** uPlot's own selection works only with a mouse. */
function selectOnDrag(plot: uPlot, onSelect: (range: ChartRange) => void): void {
  const { over } = plot;
  let start: number | undefined;
  const xOf = ({ clientX }: PointerEvent) =>
    Math.max(0, Math.min(over.clientWidth, clientX - over.getBoundingClientRect().left));
  const show = (left: number, width: number) => plot.setSelect({ left, width, top: 0, height: over.clientHeight });
  over.classList.add("selectable");
  over.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    start = xOf(event);
    over.setPointerCapture(event.pointerId);
  });
  over.addEventListener("pointermove", (event) => {
    if (start !== undefined) show(Math.min(start, xOf(event)), Math.abs(start - xOf(event)));
  });
  over.addEventListener("pointerup", () => {
    const { left, width } = plot.select;
    if (width >= dragMinPixels)
      onSelect({ sinceMs: plot.posToVal(left, "x") * 1000, untilMs: plot.posToVal(left + width, "x") * 1000 });
  });
  over.addEventListener("lostpointercapture", () => {
    start = undefined;
    show(0, 0);
  });
}

function drawMarks(plot: uPlot, marks: readonly ChartMark[]): void {
  const { ctx, bbox } = plot;
  const pixel = uPlot.pxRatio;
  const xOf = (ms: number) =>
    Math.round(Math.max(bbox.left, Math.min(bbox.left + bbox.width, plot.valToPos(ms / 1000, "x", true))));
  ctx.save();
  const laneEnds = Array<number>(lanes.count).fill(0);
  for (const { sinceMs, untilMs, color } of marks.toSorted((a, b) => a.sinceMs - b.sinceMs)) {
    const left = xOf(sinceMs);
    ctx.fillStyle = styleToken(color);
    for (let y = 0; y < bbox.height; y += 6 * pixel) ctx.fillRect(left, bbox.top + y, pixel, 3 * pixel);
    if (sinceMs === untilMs) continue;
    const width = Math.max(xOf(untilMs) - left, 3 * pixel);
    const free = laneEnds.findIndex((end) => end + pixel < left);
    const lane = free === -1 ? laneEnds.indexOf(Math.min(...laneEnds)) : free;
    laneEnds[lane] = Math.max(laneEnds[lane]!, left + width);
    ctx.fillRect(left, bbox.top - (lane + 1) * lanes.height * pixel, width, 3 * pixel);
  }
  ctx.restore();
}

/** Labels midnight with its date. */
function clockTime(seconds: number): string {
  const date = new Date(seconds * 1000);
  const time = date.toTimeString().slice(0, 5);
  return time === "00:00" ? date.toLocaleDateString(language.peek(), { month: "short", day: "numeric" }) : time;
}

function optionsOf(props: { readonly current: ChartProps }): Omit<uPlot.Options, "width" | "height"> {
  const { color, format, onPoint, axisMin = rangeMin } = props.current;
  const axis = { stroke: styleToken("muted"), font: "11px system-ui", ticks: { show: false } };
  return {
    legend: { show: false },
    padding: [props.current.marks ? lanes.count * lanes.height : 8, 28, 0, 0],
    cursor: { y: false, bind: { mousedown: () => null, dblclick: () => null } },
    hooks: {
      setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)],
      drawAxes: [(plot) => drawMarks(plot, props.current.marks ?? [])],
    },
    scales: {
      x: {
        range() {
          const { range, timesMs } = props.current;
          return range
            ? [range.sinceMs / 1000, range.untilMs / 1000]
            : spanOf((timesMs[0] ?? 0) / 1000, (timesMs.at(-1) ?? 0) / 1000);
        },
      },
      y: { range: (_, _least, most) => [0, Math.max(most * 1.2, axisMin)] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 56,
        grid: { show: false },
        incrs: timeSteps,
        values: (_, all) => all.map(clockTime),
      },
      {
        ...axis,
        size: 64,
        space: 32,
        grid: { stroke: styleToken("line"), width: 1 },
        ...(color === "memory" || axisMin === 1 ? { incrs: powersOfTwo } : {}),
        values: (_, all) => all.map(format),
      },
    ],
    series: [
      {},
      {
        stroke: styleToken(color),
        fill: `${styleToken(color)}22`,
        width: 1.75,
        points: { show: (plot) => plot.data[0].length < 2 },
      },
    ],
  };
}
