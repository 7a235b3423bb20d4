/** Renders results as SVG bar charts and time series, readable on light and dark backgrounds. */

export interface Bar {
  readonly label: string;
  readonly value: number;
  /** Threshold below which upstream's CI fails. Drawn as a thin bar. */
  readonly floor?: number;
}

const width = 880;
const labelWidth = 270;
const colors = { value: "#2f6fde", floor: "#d08a1d", text: "#7d8590", grid: "#7d859055" };

/** Draws one row per bar, on a logarithmic scale, because values differ by orders of magnitude. */
export function barChart(title: string, unit: string, bars: readonly Bar[]): string {
  const rowHeight = 34;
  const top = 54;
  const largest = Math.max(10, ...bars.flatMap(({ value, floor = 0 }) => [value, floor]));
  const decades = Math.ceil(Math.log10(largest));
  const x = (value: number) => labelWidth + (Math.log10(Math.max(1, value)) / decades) * (width - labelWidth - 80);
  const rows = bars.map(({ label, value, floor }, index) => {
    const y = top + index * rowHeight;
    const beside = floor === undefined ? "" : rect(labelWidth, y + 16, x(floor) - labelWidth, 6, colors.floor);
    return [
      text(labelWidth - 10, y + 13, label, "end"),
      rect(labelWidth, y, x(value) - labelWidth, 15, colors.value),
      text(x(value) + 6, y + 12, String(Math.round(value))),
      beside,
    ].join("");
  });
  const grid = Array.from({ length: decades + 1 }, (_, decade) => {
    const at = x(10 ** decade);
    return line(at, top - 8, at, top + bars.length * rowHeight) + text(at, top - 12, String(10 ** decade), "middle");
  });
  const hasFloors = bars.some(({ floor }) => floor !== undefined);
  const legend = text(labelWidth, 20, hasFloors ? `${unit}; thin: the floor below which upstream's CI fails` : unit);
  return svg(title, top + bars.length * rowHeight + 10, [legend, ...grid, ...rows]);
}

export interface Series {
  readonly name: string;
  readonly unit: string;
  readonly points: readonly { readonly x: number; readonly y: number }[];
}

/** Draws one panel per series, stacked vertically with a shared x axis. */
export function lineCharts(title: string, xUnit: string, series: readonly Series[]): string {
  const height = 190;
  const labeledPointsMax = 6;
  const left = 70;
  const xMax = Math.max(1, ...series.flatMap(({ points }) => points.map(({ x }) => x)));
  const panels = series.map(({ name, unit, points }, index) => {
    const top = 40 + index * height;
    const bottom = top + height - 50;
    const yMax = Math.max(1, ...points.map(({ y }) => y));
    const xOf = (x: number) => left + (x / xMax) * (width - left - 20);
    const yOf = (y: number) => bottom - (y / yMax) * (bottom - top);
    const at = ({ x, y }: Series["points"][number]) => `${xOf(x).toFixed(1)},${yOf(y).toFixed(1)}`;
    const label = ({ x, y }: Series["points"][number]) =>
      text(xOf(x), Math.round(yOf(y)) - 4, String(Math.round(y)), "middle") +
      (x < xMax ? text(xOf(x), bottom + 14, String(x), "middle") : "");
    return [
      text(left, top - 8, `${name} (${unit})`),
      line(left, bottom, width - 20, bottom),
      line(left, top, width - 20, top),
      text(left - 6, top + 4, String(Math.round(yMax)), "end"),
      text(left - 6, bottom + 4, "0", "end"),
      `<polyline fill="none" stroke="${colors.value}" stroke-width="1.5" points="${points.map(at).join(" ")}"/>`,
      ...(points.length <= labeledPointsMax ? points.map(label) : []),
    ].join("");
  });
  const bottom = 40 + series.length * height;
  return svg(title, bottom, [...panels, text(width - 20, bottom - 22, `${Math.round(xMax)} ${xUnit}`, "end")]);
}

function svg(title: string, height: number, parts: readonly string[]): string {
  const head = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="12">`;
  return `${head}\n<title>${escaped(title)}</title>\n${parts.join("\n")}\n</svg>\n`;
}

const rect = (x: number, y: number, w: number, h: number, fill: string): string =>
  `<rect x="${x.toFixed(1)}" y="${y}" width="${Math.max(1, w).toFixed(1)}" height="${h}" fill="${fill}"/>`;

const line = (x1: number, y1: number, x2: number, y2: number): string =>
  `<line x1="${x1.toFixed(1)}" y1="${y1}" x2="${x2.toFixed(1)}" y2="${y2}" stroke="${colors.grid}"/>`;

const text = (x: number, y: number, words: string, anchor = "start"): string =>
  `<text x="${x.toFixed(1)}" y="${y}" fill="${colors.text}" text-anchor="${anchor}">${escaped(words)}</text>`;

const escaped = (words: string): string =>
  words.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
