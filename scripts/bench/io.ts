/** Reads and updates the recorded benchmark results. */
import { readFileSync } from "node:fs";
import { writeDocument } from "../recording/io.ts";
import { replaceSection } from "../recording/sections.ts";
import { benchmarks } from "./list.ts";
import {
  dataPath,
  formatMissedGoals,
  formatReadmeTable,
  formatResults,
  type Recording,
  type Recordings,
  resultsPath,
} from "./results.ts";
import { readmeRows, summary } from "./summary.ts";

export const readRecordings = (): Recordings => JSON.parse(readFileSync(dataPath, "utf8")) as Recordings;

/** Returns the contents that the recordings determine, by path. */
export function generatedDocuments(): Readonly<Record<string, string>> {
  const recordings = readRecordings();
  const withSection = (path: string, text: string) => ({
    [path]: replaceSection(readFileSync(path, "utf8"), "npm run bench", text),
  });
  const charts = benchmarks.flatMap(({ name, chart }) =>
    chart && recordings[name] ? [[chart.path, chart.draw(recordings[name].figures)] as const] : [],
  );
  return {
    ...Object.fromEntries(charts),
    [resultsPath]: formatResults(benchmarks, summary, recordings),
    ...withSection("README.md", formatReadmeTable(readmeRows, recordings)),
    ...withSection("docs/reference/limits.md", formatMissedGoals(benchmarks, recordings)),
  };
}

/** Replaces one benchmark's entry in bench/results.json, and regenerates the documents. */
export async function saveRecording(name: string, recording: Recording): Promise<void> {
  await writeDocument(dataPath, JSON.stringify({ ...readRecordings(), [name]: recording }));
  for (const [path, text] of Object.entries(generatedDocuments())) await writeDocument(path, text);
}
