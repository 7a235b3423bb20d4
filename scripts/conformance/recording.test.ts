import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { readSection } from "../recording/sections.ts";
import { formatConformanceRun, conformanceReportPath, sectionMarkerOf } from "./recording.ts";
import * as suites from "./suites/list.ts";

test("a conformance recording counts specs by area, lists the failures, and describes the run", () => {
  const specs = [
    { name: "Pods run", area: "sig-node", hasPassed: true, message: "" },
    { name: "Jobs end", area: "sig-apps", hasPassed: false, message: "timeout" },
  ];
  expect(
    formatConformanceRun(specs, { commit: "abc", nodes: 3, minutes: 29, cores: 2, date: "2026-01-31" }).split("\n"),
  ).toEqual([
    "| area     | passed |    of |",
    "| -------- | -----: | ----: |",
    "| sig-apps |      0 |     1 |",
    "| sig-node |      1 |     1 |",
    "| **all**  |  **1** | **2** |",
    "",
    "- Failed: `` Jobs end ``",
    "",
    "kubun abc; 3 nodes; 29 minutes on 2 cores; 2026-01-31.",
  ]);
});

test("the conformance page has a section for each suite, and one for non-conformance specs", () => {
  const page = readFileSync(conformanceReportPath, "utf8");
  const runs = [...Object.keys(suites).map((suite) => ({ suite })), { suite: "kubernetes", beyond: true }];
  expect(runs.map(sectionMarkerOf).filter((writer) => readSection(page, writer) === undefined)).toEqual([]);
});
