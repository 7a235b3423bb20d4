/**
 * Kills the client or the leader, takes away the author's access, or deletes the request, at each step of a release on
 * three servers. Every release must end, and the history must match what is read from inside the containers.
 *
 *     KUBUN_SEED=7 npm run test:long -- test/releases/interruptions.test.ts
 */
import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { RootCauseProblem } from "#api/problems/index.ts";
import { isOpenRequest, orderOfLabel, type Release, releaseRequests } from "#features/releases/api/index.ts";
import { agentPath, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { withConsequences } from "../support/problems.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun } from "../support/skip.ts";
import {
  type Fault,
  generateInterruptions,
  hasReached,
  type Interruption,
  type Kind,
  type Moment,
  stepCounts,
  stepsOf,
  stopsRelease,
} from "./interruptions.ts";
import { subjectOf } from "./model.ts";
import { settleMsMax, useSite } from "./site.ts";

const { deployments, roleBindings, secrets } = resourceReferences;
const longRunMs = 45 * 60_000;
const missingTools = ["dockerd", "git"].map((name) => !Bun.which(name) && `${name} is not installed`);

describe.skipIf(cannotRun(skipReason, ...missingTools))("interrupted releases", () => {
  const site = useSite();
  const { agent, inContainers } = site;
  let namespace = "";

  const compose = (...words: string[]) => ["compose", "-p", namespace, ...words];
  const deploy = (...words: string[]) => ["deploy", "tool", "-n", namespace, ...words];
  const admitBob = () => site.addUser("bob", "--role", "edit", "-n", namespace);
  const mustSucceed = async (words: readonly string[]) =>
    expect(await agent("bob", ...words)).toEqual({ code: 0, stdout: expect.any(String), stderr: expect.any(String) });
  const settle = <T>(what: string, probe: () => Promise<T | false | undefined>) =>
    eventually(what, probe, settleMsMax, 250);

  async function readHistory(kind: Kind): Promise<readonly Release[]> {
    const words = kind === "deploy" ? deploy("--history") : compose("history");
    return JSON.parse(await site.servers.admin(...words, "-o", "json")) as Release[];
  }

  /** Returns the command, and the version that it deploys. */
  async function prepare(kind: Kind, label: string): Promise<{ words: readonly string[]; version: string }> {
    if (kind === "deploy") return { words: deploy("-e", `VERSION=${label}`), version: label };
    if (kind === "rollback") {
      const succeeded = (await readHistory(kind)).filter(({ status }) => status === "Succeeded");
      const { number, subject } = succeeded.findLast((each) => each.subject !== succeeded.at(-1)!.subject)!;
      return { words: compose("rollback", String(number), "--yes"), version: subject! };
    }
    const code = `${kind === "automatic rollback" ? "unhealthy" : "code"}-${label}`;
    const source = { code, config: `config-${label}`, database: "db", isProtected: false } as const;
    await site.commit("bob", source);
    return { words: compose("up", kind === "up -d" ? "-d" : "--wait", "--build"), version: subjectOf(source) };
  }

  /** Waits until the pods follow their Deployments. A rollout of `web` stays at its first pod if that is unhealthy. */
  function readContainers(mayStall = false) {
    const read = async (service: string, report: string) => {
      const script = `test -s /tmp/instance && cat /tmp/instance && echo ${report}`;
      const lines = (await inContainers(namespace, service, script)).map((each) => each.split("\n"));
      return { instances: lines.map(([instance]) => instance).join(), reports: lines.map(([, each]) => each!) };
    };
    return settle("the pods follow their Deployments", async () => {
      const { items } = await site.servers.client.list(deployments, { namespace });
      const isSettled = items.every(({ metadata, spec, status = {} }) => {
        const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
        const isStalled = mayStall && metadata.name === "web" && Bun.deepEquals(counts, [3, 1, 2]);
        const isComplete = counts.every((count) => count === spec.replicas);
        return status.observedGeneration === metadata.generation && (isComplete || isStalled);
      });
      if (!isSettled) throw new Error(JSON.stringify(items.map(({ metadata, status }) => [metadata.name, status])));
      const report = '$(cat /code) $(grep -x "$VERSION" /etc/web.conf)';
      const [web, worker, tool, db] = await Promise.all([
        read("web", report),
        read("worker", report),
        read("tool", "$VERSION"),
        read("db", "$(cat /data/migrations)"),
      ]);
      return { web, worker, tool, db };
    });
  }

  type Containers = Awaited<ReturnType<typeof readContainers>>;
  const versionsIn = (kind: Kind, { web, worker, tool }: Containers): readonly string[] => [
    ...new Set(kind === "deploy" ? tool.reports : [...web.reports, ...worker.reports]),
  ];

  /** Returns the name of the request, unless the moment comes before it. */
  async function awaitMoment(moment: Moment, resourceVersion: string, signal: AbortSignal) {
    const { client } = site.servers;
    const options = { namespace, resourceVersion, signal };
    if (moment === "ordered") {
      for await (const { type } of client.watch(secrets, { ...options, labelSelector: orderOfLabel }))
        if (type === "ADDED") return undefined;
    } else {
      let name: string | undefined;
      for await (const { type, object } of client.watch(releaseRequests, options)) {
        if (type === "ADDED") name = object.metadata.name;
        if (object.metadata.name === name && (hasReached(moment, object.status) || !isOpenRequest(object))) return name;
      }
    }
    throw new Error(`the watch has ended before the moment ${moment}`);
  }

  async function inject(fault: Fault, command: Bun.Subprocess, leader: number, name: string | undefined) {
    const { servers } = site;
    if (fault === "kill client") command.kill("SIGKILL");
    else if (fault === "kill leader") await servers.killAgent(leader);
    else if (fault === "revoke user") await servers.admin("user", "revoke", "bob", "--yes");
    else if (fault === "delete request") await servers.client.delete(releaseRequests, { namespace, name: name! });
    else
      for (const { metadata } of (await servers.client.list(roleBindings, { namespace })).items)
        await servers.client.delete(roleBindings, { namespace, name: metadata.name });
  }

  /** Requests queue, so the end of one without an order shows that the leader has let go of a deleted one. */
  async function submitEmptyRequest(kind: Kind, application: string): Promise<void> {
    const hasEnded = async () => (await readHistory(kind)).every(({ status }) => status !== "Deploying");
    await settle("the canceled release ends", hasEnded);
    await site.servers.client.create(releaseRequests, {
      metadata: { namespace, name: `empty-${crypto.randomUUID()}` },
      spec: { application, action: "Deploy", parts: 1, digest: "" },
    });
  }

  /** Runs the command with its fault, and waits until the leader has nothing left to do. */
  async function interrupt({ kind, moment, fault }: Interruption, words: readonly string[]) {
    const { client } = site.servers;
    const readGeneration = async () =>
      (await client.get(deployments, { namespace, name: kind === "deploy" ? "tool" : "web" })).metadata.generation;
    const [leader, generation, earlier] = await Promise.all([
      site.servers.findLeader(),
      readGeneration(),
      client.list(releaseRequests, { namespace }),
    ]);
    const options = { stdout: "ignore", stderr: "pipe", timeout: 180_000, killSignal: "SIGKILL" } as const;
    await using command = Bun.spawn([agentPath, ...words], { ...site.terminalOf("bob"), ...options });
    const stderr = command.stderr.text();
    const name = await awaitMoment(moment, earlier.metadata.resourceVersion!, AbortSignal.timeout(settleMsMax)).catch(
      async (cause: unknown) => Promise.reject(new Error(`the moment has not come: ${await stderr}`, { cause })),
    );
    if (moment === "ordered") command.kill("SIGSTOP");
    await inject(fault, command, leader, name).finally(() => command.kill("SIGCONT"));
    const isTooEarlyToSucceed = stopsRelease(fault) && (await readGeneration()) === generation;
    const exitCode = await command.exited;
    console.log((await stderr).trim().split("\n").slice(-4).join("\n").replace(/^/gm, "    "));
    if (fault === "delete request") await submitEmptyRequest(kind, name!.replace(/-\w+$/, ""));
    // A write orders this after a submission that was in flight when its client or its server died.
    const mark = { metadata: { annotations: { "example.com/mark": crypto.randomUUID() } } };
    await settle("a write is accepted", () =>
      client.patch(resourceReferences.namespaces, { name: namespace }, mark, { type: "merge" }),
    );
    const requests = await settle("every request ends", async () => {
      const { items } = await client.list(releaseRequests, { namespace });
      return !items.some(isOpenRequest) && items;
    });
    const known = new Set(earlier.items.map(({ metadata }) => metadata.uid));
    const request = requests.find(({ metadata, spec }) => spec.author?.user === "bob" && !known.has(metadata.uid));
    if (fault === "revoke user" || fault === "delete binding") await admitBob();
    return { status: request?.status, exitCode, isTooEarlyToSucceed };
  }

  async function findRepair(): Promise<string | undefined> {
    const { stdout } = await agent("ada", "status", "-o", "json");
    const problems = withConsequences<RootCauseProblem>(JSON.parse(stdout).problems);
    return problems.find(({ code, object }) => code === "RollbackStopped" && object?.namespace === namespace)?.command;
  }

  /** Leaves the project at a release that has succeeded. */
  async function repair(history: readonly Release[], isMixed: boolean): Promise<Containers> {
    const printed = await findRepair();
    if (isMixed) expect(printed, "status shows that two releases run").toBeDefined();
    const last = history.findLast(({ status }) => status === "Succeeded")!;
    const words = printed?.split(" ").slice(1) ?? compose("rollback", String(last.number));
    await mustSucceed([...words, "--yes"]);
    const target = history.find(({ number }) => String(number) === words[words.indexOf("rollback") + 1])!;
    const repaired = await readContainers();
    expect(versionsIn("rollback", repaired), "after the repair").toEqual([target.subject!]);
    expect(await findRepair()).toBeUndefined();
    return repaired;
  }

  async function check(interruption: Interruption, label: string, before: Containers): Promise<Containers> {
    const { kind, moment, fault } = interruption;
    const { words, version } = await prepare(kind, label);
    const lastNumber = (await readHistory(kind)).at(-1)!.number;
    const { status, exitCode, isTooEarlyToSucceed } = await interrupt(interruption, words);
    const history = await readHistory(kind);
    const added = history.filter(({ number }) => number > lastNumber);
    const outcomes = added.map((each) => each.status);
    console.log(`    request: ${status?.phase ?? "none"}; releases: ${outcomes.join()}; ${stepsOf(status).join(", ")}`);

    const isRejected = kind === "automatic rollback";
    const usual: Release["status"][] = isRejected ? ["Failed", "Succeeded"] : ["Succeeded"];
    const isUnsubmitted = moment === "ordered" && status === undefined;
    if (isUnsubmitted) expect(outcomes).toEqual([]);
    else if (!stopsRelease(fault)) expect(outcomes, status?.message).toEqual(usual);
    const isComplete = Bun.deepEquals(outcomes, usual);
    if (!isComplete) for (const outcome of outcomes) expect(["Failed", "Canceled"]).toContain(outcome);
    if (isTooEarlyToSucceed) expect(outcomes).not.toContain("Succeeded");
    const hasSucceeded = isComplete && !isRejected;
    if (status) expect(status.phase === "Succeeded", `the request is ${status.phase}`).toBe(hasSucceeded);
    if (fault === "kill leader" && moment !== "ordered") expect(exitCode).toBe(hasSucceeded ? 0 : 1);
    if (fault === "kill client") expect(stepsOf(status).length).toBeLessThanOrEqual(stepCounts[kind]);

    const after = await readContainers(isRejected && !isComplete);
    const [old] = versionsIn(kind, before);
    const versions = versionsIn(kind, after);
    const isStopped = !isComplete && added.length > 0;
    if (isStopped) for (const each of versions) expect([old, version]).toContain(each);
    else expect(versions).toEqual([hasSucceeded ? version : old!]);
    if (kind !== "deploy" && !isStopped)
      expect([history.findLast((each) => each.status === "Succeeded")!.subject]).toEqual([...versions]);
    if (kind !== "deploy" && isComplete) expect(await findRepair()).toBeUndefined();

    const final = isStopped && kind !== "deploy" ? await repair(history, versions.length > 1) : after;
    const unchanged: (keyof Containers)[] = kind === "deploy" ? ["db", "web", "worker"] : ["db", "tool"];
    for (const service of isRejected ? [...unchanged, "web" as const] : unchanged)
      expect(final[service].instances, `${service} is not restarted`).toBe(before[service].instances);
    const migrations = final.db.reports[0]!.split(" ");
    expect(migrations, "no migration runs twice").toHaveLength(new Set(migrations).size);
    if (kind !== "deploy" && versions.includes(version)) expect(migrations).toContain(version.split(" ")[0]!);
    return final;
  }

  async function runSeed(seed: number, isOver: (index: number) => boolean): Promise<void> {
    namespace = `shop${seed}`;
    await admitBob();
    for (const label of ["first", "second"]) await mustSucceed((await prepare("up --wait", `${seed}-${label}`)).words);
    await mustSucceed(deploy("--image", "server:1", "-e", "VERSION=first"));
    let containers = await readContainers();
    for (const [index, interruption] of generateInterruptions(seed).entries()) {
      if (isOver(index)) break;
      console.log(`seed ${seed}, case ${index}: ${JSON.stringify(interruption)}`);
      containers = await check(interruption, `${seed}-${index}`, containers);
    }
    await site.servers.admin("delete", "namespace", namespace);
  }

  test(
    `each release ends, and its history matches the containers, from KUBUN_SEED=${firstSeed}`,
    async () => {
      if (!isLongRun) return runSeed(firstSeed, (index) => index === Object.keys(stepCounts).length);
      const endMs = performance.now() + longRunMs;
      const isOver = () => performance.now() > endMs;
      for (let seed = firstSeed; !isOver(); seed++) await runSeed(seed, isOver);
    },
    longRunMs + 600_000,
  );
});
