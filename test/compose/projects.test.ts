/** Runs the Compose projects on kubun. `bench/compose.ts` checks that Docker Compose gives the same results. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mustRun } from "#scripts/run.ts";
import { agentPath, Cluster, skipReason } from "../e2e/harness.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { writeImages } from "./images.ts";
import { projectNames, runProject } from "./projects.ts";

describe.skipIf(cannotRun(skipReason, noTool("applications")))("Compose projects with real applications", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    const [archive] = await Promise.all([writeImages(testDirectory()), cluster.start()]);
    await mustRun([agentPath, "image", "load", archive, "--data-dir", cluster.dataDirectory]);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test.each([...projectNames])("the project %s passes its checks", async (name) => {
    const engine = { command: [agentPath, "compose"], env: { KUBECONFIG: cluster.kubeconfig } };
    expect((await runProject(name, engine, testDirectory())).wrong).toEqual([]);
  });
});
