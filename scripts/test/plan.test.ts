import { expect, test } from "bun:test";
import { planJobs, type TestSelection } from "./plan.ts";

const plan = (selection: Partial<TestSelection>) =>
  planJobs({ files: [], checks: [], withBuild: false, isRoot: true, ...selection });

test("files in a directory share a process, and each end-to-end file has its own", () => {
  const files = [
    "src/api/a.test.ts",
    "src/api/b/c.test.ts",
    "src/lib/d.test.ts",
    "test/e2e/e.test.ts",
    "test/e2e/f.test.ts",
  ];
  expect(plan({ files }).flatMap(({ work }) => (work.type === "tests" ? [work.files] : []))).toEqual([
    ["test/e2e/e.test.ts"],
    ["test/e2e/f.test.ts"],
    ["src/api/a.test.ts", "src/api/b/c.test.ts"],
    ["src/lib/d.test.ts"],
  ]);
});

test("an end-to-end file waits for the build and for its tools", () => {
  const jobs = plan({ files: ["test/e2e/cri.test.ts"], withBuild: true });
  const before = ["download kubectl", "download busybox", "download curl", "download containerd", "build"];
  expect(jobs.map(({ name }) => name)).toEqual([...before, "test/e2e/cri.test.ts"]);
  expect(jobs.at(-1)!.needs.toSorted()).toEqual(before.toSorted());
});

test("without root, an end-to-end file is planned without Linux namespaces or downloads", () => {
  const jobs = plan({ files: ["test/e2e/cri.test.ts"], isRoot: false });
  expect(jobs.map(({ work }) => work)).toEqual([
    { type: "tests", files: ["test/e2e/cri.test.ts"], environment: "shared" },
  ]);
});
