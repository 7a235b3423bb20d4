import { expect, test } from "bun:test";
import { parseJunit, summarizeSpecs } from "./report.ts";

const junit = `<testsuites tests="5"><testsuite name="Kubernetes e2e suite" time="9">
  <testcase name="[SynchronizedBeforeSuite]" classname="e2e" status="passed" time="0.1"></testcase>
  <testcase name="[It] [sig-node] Pods run" classname="e2e" status="passed" time="1.5"></testcase>
  <testcase name="[It] [sig-node] Pods wait" classname="e2e" status="skipped" time="0"><skipped message="skipped"></skipped></testcase>
  <testcase name="[It] [sig-apps] &#39;a&#39; &amp; b" classname="e2e" status="failed" time="2">
    <failure message="" type="failed">[FAILED] got &lt;1&gt;&#xA;  not 2</failure></testcase>
  <testcase name="[SynchronizedAfterSuite]" classname="e2e" status="panicked" time="0"><error message="">panic</error></testcase>
</testsuite></testsuites>`;

test("the conformance summary lists each failure and counts specs by area", () => {
  expect(summarizeSpecs(parseJunit(junit)).split("\n")).toEqual([
    "FAILED [sig-apps] 'a' & b",
    "  [FAILED] got <1> not 2",
    "",
    "FAILED [SynchronizedAfterSuite]",
    "  panic",
    "",
    "AREA                    PASSED  FAILED",
    "sig-apps                     0       1",
    "sig-node                     1       0",
    "suite                        0       1",
    "all                          1       2",
  ]);
});
