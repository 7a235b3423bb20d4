/**
 * Draws kubun's lead as an SVG bar chart on a logarithmic scale. A bar that points left means that kubun is behind. A
 * line shows the range across rounds, and a ring marks the baseline server's lead. Pure.
 */
import * as Plot from "@observablehq/plot";
import { parseHTML } from "linkedom";
import { type UpstreamComparison, formatNumber, formatWithUnit, comparisonResultsOf } from "./report.ts";

const colors = { ahead: "#2f81f7", behind: "#d1242f", text: "#1f2328", faint: "#656d76" };
const heading = "kubun compared with upstream Kubernetes: how many times faster or smaller";
const legend =
  "Lines span the worst to the best round. Rings mark the baseline: an ideal server that only handles TLS and syncs to disk.";

export function drawChart(comparison: UpstreamComparison): string {
  const rows = comparisonResultsOf(comparison)
    .filter(({ isInChart }) => isInChart)
    .map(({ title, unit, values, lead, share }) => ({
      title,
      ...lead,
      baseline: share && lead.median / share,
      kubun: formatWithUnit(values.kubun.median, unit.replace(" of a core", "")),
      upstream: formatWithUnit(values.upstream.median, unit.replace(" of a core", "")),
      label: `${formatNumber(lead.median)}×`,
      color: lead.median < 1 ? colors.behind : colors.ahead,
    }));
  const margins = {
    marginTop: 76,
    marginRight: 55,
    marginBottom: 20 + comparison.conditions.length * 18,
    marginLeft: 545,
  };
  const left = { dx: 16 - margins.marginLeft, textAnchor: "start", frameAnchor: "top-left" } as const;
  const note = { ...left, fontSize: 11, lineHeight: 1.6, fill: colors.faint };
  const column = (name: string, dx: number) => [
    Plot.text([name], { frameAnchor: "top-left", dx, dy: -18, textAnchor: "end", fontWeight: "bold" }),
    Plot.text(rows, { y: "title", text: name, frameAnchor: "left", dx, textAnchor: "end" }),
  ];
  const svg = Plot.plot({
    document: parseHTML("<html></html>").document,
    width: 900,
    height: margins.marginTop + rows.length * 24 + margins.marginBottom,
    ...margins,
    x: { type: "log", axis: "top", label: null, grid: true, ticks: 5, tickFormat: (tick) => `${tick}×` },
    y: { domain: rows.map(({ title }) => title), axis: null, padding: 0.35 },
    marks: [
      Plot.text([heading], { ...left, dy: -60, fontSize: 17, fontWeight: "bold" }),
      Plot.text([legend], { ...note, dy: -37 }),
      Plot.text(rows, { ...left, frameAnchor: "left", y: "title", text: "title" }),
      column("kubun", -125),
      column("upstream", -25),
      Plot.ruleX([1], { stroke: colors.faint }),
      Plot.barX(rows, { y: "title", x1: 1, x2: "median", fill: "color", ariaLabel: "label" }),
      Plot.ruleY(rows, { y: "title", x1: "least", x2: "most" }),
      Plot.dot(rows, { y: "title", x: "baseline", r: 4, fill: "#fff", stroke: colors.text }),
      Plot.text(rows, { y: "title", text: "label", frameAnchor: "right", dx: 48, fontWeight: "bold" }),
      Plot.text([comparison.conditions.join("\n")], { ...note, frameAnchor: "bottom-left", lineAnchor: "top", dy: 14 }),
    ],
  });
  svg.setAttribute("xmlns", "http://www.w3.org/2000/svg");
  // The opaque background keeps the chart readable on dark pages.
  svg.setAttribute("style", `background: #fff; color: ${colors.text}; font-size: 13px`);
  return `${svg.outerHTML}\n`;
}
