/**
 * Runs generated sequences of edits, commands, crashes and reboots under both Docker Compose and kubun. After each step,
 * the exit codes, states, answers, surviving files and the order of stops and starts must be the same, apart from the
 * documented differences.
 *
 *     KUBUN_SEED=7 npm run test:long -- test/compose/sequences.test.ts
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { agentPath, Cluster, skipReason } from "../e2e/harness.ts";
import { type DockerDaemon, startDocker } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import {
  type ComposeComparison,
  composeDifferencesOf,
  documentedDifferences,
  incomparableSteps,
  isRunning,
  knownDifferenceMatchers,
} from "./differences.ts";
import { writeBusyboxImages } from "./images.ts";
import { describeStep, generateSteps, longRunningServices, type ComposeTestStep } from "./steps.ts";
import { ProjectUnderTest } from "./subject.ts";

const seeds = Array.from({ length: isLongRun ? 20 : 1 }, (_, index) => firstSeed + index);
const stepsPerSequence = 10;
/** Longer than the kubelet's backoff after several crashes. */
const settleMsMax = 60_000;

test("every difference that the comparison tolerates is in the reference", () => {
  expect(documentedDifferences()).toEqual(
    expect.arrayContaining(Object.keys({ ...knownDifferenceMatchers, ...incomparableSteps })),
  );
});

const noDocker = !Bun.which("dockerd") && "dockerd is not installed";

describe.skipIf(cannotRun(skipReason, noDocker, noTool("docker-compose")))("kubun and Docker Compose", () => {
  let daemon: DockerDaemon;
  let cluster: Cluster;

  beforeAll(async () => {
    // In its own PID namespace, the node's processes and containers all die with the agent, as in a power cut.
    const machine = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", '"$@"; exit', "sh"];
    cluster = new Cluster([], { wrap: (command) => (command[1] === "up" ? [...machine, ...command] : command) });
    daemon = await startDocker("--network");
    const [archive] = await Promise.all([writeBusyboxImages(testDirectory()), cluster.start()]);
    await mustRun(["docker", "load", "--input", archive], { env: { DOCKER_HOST: daemon.host } });
    await mustRun([agentPath, "image", "load", archive, "--data-dir", cluster.dataDirectory]);
  });

  afterAll(async () => {
    if (cluster?.agent) await powerOff();
    await Promise.all([cluster?.[Symbol.asyncDispose](), daemon?.[Symbol.asyncDispose]()]);
  });

  /** Kills the namespace's init process. `unshare` exits once the kernel has killed all of the others. */
  async function powerOff(): Promise<void> {
    const { pid, exited, exitCode } = cluster.agent!;
    if (exitCode === null) process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")), "SIGKILL");
    await exited;
  }

  async function rebootNode(): Promise<void> {
    await powerOff();
    await cluster.start();
  }

  test.each(seeds)("agree on the sequence with KUBUN_SEED=%d", async (seed) => {
    const docker = new ProjectUnderTest(
      {
        command: [cachedTool("docker-compose")!],
        env: { DOCKER_HOST: daemon.host, PORT: "8081" },
        reboot: daemon.restart,
      },
      join(testDirectory(), `life${seed}`),
    );
    const kubun = new ProjectUnderTest(
      { command: [agentPath, "compose"], env: { KUBECONFIG: cluster.kubeconfig, PORT: "8082" }, reboot: rebootNode },
      join(testDirectory(), `life${seed}`),
    );
    try {
      await compareSequence(generateSteps(seed, stepsPerSequence), { docker, kubun });
    } finally {
      const cleanup: ComposeTestStep = { type: "command", words: ["down", "-v", "--remove-orphans", "-t", "0"] };
      await Promise.all([docker.perform(cleanup), kubun.perform(cleanup)]);
    }
  });
});

type Subjects = Readonly<Record<"docker" | "kubun", ProjectUnderTest>>;

async function compareSequence(steps: readonly ComposeTestStep[], subjects: Subjects): Promise<void> {
  const history: string[] = [];
  let before: ComposeComparison["before"] = { docker: {}, kubun: {} };
  const advance = async (step: ComposeTestStep) => {
    history.push(describeStep(step));
    before = await compareStep(step, subjects, before).catch((error: Error) => {
      const outputs = `Docker Compose printed:\n${subjects.docker.output}\nkubun printed:\n${subjects.kubun.output}`;
      throw new Error(`${error.message}\nafter these steps:\n  ${history.join("\n  ")}\n${outputs}`);
    });
  };
  for (const [index, step] of steps.entries()) {
    if (Object.values(incomparableSteps).some((applies) => applies(step, before.kubun))) continue;
    await advance(step);
    if (step.type === "edit") continue;
    // A reboot may leave different services running. Later steps are comparable only from the same state.
    const divergent = longRunningServices.filter(
      (name) => isRunning(before.docker, name) !== isRunning(before.kubun, name),
    );
    if (divergent.length > 0)
      await advance({ type: "command", words: ["-p", subjects.kubun.project, "stop", ...divergent] });
    if (index === 1)
      expect(longRunningServices.filter((name) => isRunning(before.kubun, name))).toEqual([...longRunningServices]);
    // `up` replaces a container whose copied file was edited.
    if (before.docker["web /tmp"] !== before.kubun["web /tmp"])
      await Promise.all([subjects.docker.unmark("web"), subjects.kubun.unmark("web")]);
    const name = `step-${String(index).padStart(2, "0")}`;
    await Promise.all([subjects.docker.mark(name, before.docker), subjects.kubun.mark(name, before.kubun)]);
  }
}

/** Returns the observations once they agree. */
async function compareStep(
  step: ComposeTestStep,
  subjects: Subjects,
  before: ComposeComparison["before"],
): Promise<ComposeComparison["before"]> {
  const codes = await Promise.all([subjects.docker.perform(step), subjects.kubun.perform(step)]);
  if (codes[0] !== codes[1]) throw new Error(`Docker Compose exited with ${codes[0]}, and kubun with ${codes[1]}`);
  if (step.type === "edit") return before;
  let problem = "the containers did not settle";
  const agree = async () => {
    const [docker, kubun] = await Promise.all([subjects.docker.observe(), subjects.kubun.observe()]);
    if (!docker || !kubun) return false;
    const unintended = composeDifferencesOf({ step, hasSucceeded: codes[0] === 0, docker, kubun, before }).filter(
      ({ entry }) => !entry,
    );
    problem = unintended.map((each) => JSON.stringify(each)).join("\n");
    return unintended.length === 0 && { docker, kubun };
  };
  return eventually("both agree", agree, settleMsMax).catch((error: Error) => {
    throw new Error(`${problem}\n${String(error.cause ?? "")}`);
  });
}
