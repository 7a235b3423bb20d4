/** Reads and updates the recorded benchmark results. */
import { readFileSync } from "node:fs";
import { writeDocument } from "../recording/io.ts";
import { replaceSection } from "../recording/sections.ts";
import { koreanTitles } from "./ko.ts";
import { benchmarks } from "./list.ts";
import {
  type BenchmarkRecord,
  type BenchmarkRecords,
  formatReadmeTable,
  formatResults,
  resultsJsonPath,
  resultsMarkdownPath,
} from "./results.ts";
import { readmeRows, summaryRows } from "./summary.ts";

export const readBenchmarkRecords = (): BenchmarkRecords =>
  JSON.parse(readFileSync(resultsJsonPath, "utf8")) as BenchmarkRecords;

/** Returns the contents that the recordings determine, by path. */
export function generatedDocuments(): Readonly<Record<string, string>> {
  const recordings = readBenchmarkRecords();
  const withSection = (path: string, text: string) => ({
    [path]: replaceSection(readFileSync(path, "utf8"), "npm run bench", text),
  });
  const charts = benchmarks.flatMap(({ name, chart }) =>
    chart && recordings[name] ? [[chart.path, chart.draw(recordings[name].results)] as const] : [],
  );
  const recordedRows = readmeRows.filter(({ benchmark }) => benchmark in recordings);
  const koreanRows = recordedRows.map((row) => ({ ...row, title: koreanTitles[row.title] ?? row.title }));
  return {
    ...Object.fromEntries(charts),
    [resultsMarkdownPath]: formatResults(benchmarks, summaryRows, recordings),
    ...withSection("README.md", formatReadmeTable(recordedRows, recordings)),
    ...withSection("README.ko.md", formatReadmeTable(koreanRows, recordings)),
  };
}

/** Replaces one benchmark's entry in bench/results.json, and regenerates the documents. */
export async function saveBenchmarkRecord(name: string, recording: BenchmarkRecord): Promise<void> {
  await writeDocument(resultsJsonPath, JSON.stringify({ ...readBenchmarkRecords(), [name]: recording }));
  for (const [path, text] of Object.entries(generatedDocuments())) await writeDocument(path, text);
}
