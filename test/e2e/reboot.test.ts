/** Tests shutdowns and `agent stop` under a real systemd. The tests share a cluster that grows, and depend on each other. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Pod } from "#api/types/core.v1.ts";
import type { StatusReport } from "#features/health/cli/status.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, run, skipReason } from "./harness.ts";
import {
  podsSeenBy,
  startTraffic,
  SystemdCluster,
  until,
  untilReady,
  webServer,
  lifecycleLoggingPodSpec,
} from "./systemd-cluster.ts";
import { noSystemd, type SystemdMachine } from "./systemd-machine.ts";

describe.skipIf(cannotRun(skipReason, noSystemd))("a shutdown", () => {
  const notes = testDirectory();
  let cluster: SystemdCluster;
  let m1: SystemdMachine, m2: SystemdMachine, m3: SystemdMachine;
  let original: readonly string[];

  const uidsOf = (pods: readonly Pod[]) => pods.map(({ metadata }) => metadata.uid);
  const notesOf = (name: string) => readFileSync(join(notes, name), "utf8");
  const statusOn = async (machine: SystemdMachine): Promise<StatusReport> =>
    JSON.parse((await machine.run("agent", "status", "-o", "json")).stdout);

  function expectGracefulStop(): void {
    for (const name of ["bare", "job"]) expect(notesOf(name)).toEndWith("start\nhook\nstop\n");
  }

  /** The Job's pod runs again only if its exit with 0 did not count as completion. */
  async function expectSamePodsBack(start: () => Promise<unknown>): Promise<void> {
    for (const name of ["bare", "job"]) writeFileSync(join(notes, name), "");
    await start();
    await until("the pods start", async () => notesOf("bare") + notesOf("job") === "start\nstart\n");
    expect(uidsOf(await untilReady(m1, 2))).toEqual([...original]);
  }

  beforeAll(async () => {
    cluster = new SystemdCluster(3);
    [m1, m2, m3] = cluster.machines as [SystemdMachine, SystemdMachine, SystemdMachine];
    await cluster.install(m1);
    const template = { spec: { ...lifecycleLoggingPodSpec("job", notes), restartPolicy: "OnFailure" } };
    await cluster.apply(
      { apiVersion: "v1", kind: "Pod", metadata: { name: "bare" }, spec: lifecycleLoggingPodSpec("bare", notes) },
      { apiVersion: "batch/v1", kind: "Job", metadata: { name: "job" }, spec: { backoffLimit: 20, template } },
    );
    original = uidsOf(await untilReady(m1, 2));
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test("of one node stops pods before disks and the network, and keeps its pods and its cordon", async () => {
    await m1.mountAtBoot(await m1.addDisk(16), "/mnt/usb", "nofail");
    await m1.must("agent", "cordon", "m1");
    await m1.shutDown("reboot");
    expectGracefulStop();
    await expectSamePodsBack(() => m1.boot());
    const journal = await m1.must("journalctl", "--boot=-1", "--output=cat");
    const [, afterwards] = journal.split("Stopped kubun-shutdown");
    expect(journal).toContain("Node m1 and its pods have stopped");
    for (const step of ["Unmounting mnt-usb", "Stopping network.service"]) expect(afterwards).toContain(step);
    expect(await m1.must("agent", "get", "nodes")).toContain(" Ready,SchedulingDisabled");
    await m1.must("agent", "uncordon", "m1");
  });

  test("of one node is graceful after the service was stopped, which leaves pods running", async () => {
    await m1.must("systemctl", "stop", "kubun");
    expect(notesOf("bare")).toBe("start\n");
    await m1.shutDown();
    expectGracefulStop();
    await expectSamePodsBack(() => m1.boot());
  });

  test("of one node by agent stop leaves no process and no mount, even if the agent hangs", async () => {
    await m1.must("systemctl", "kill", "--kill-who=main", "--signal=STOP", "kubun");
    for (const _ of ["first", "repeated"]) expect(await m1.must("agent", "stop")).toContain("systemctl start kubun");
    expectGracefulStop();
    expect(await m1.must("ps", "-e", "-o", "args")).not.toMatch(/agent|pause|kubun|sleep/);
    expect(await m1.must("findmnt", "--list", "-o", "TARGET")).not.toMatch(/^\/(run|var).*(kub|netns\/)/m);
    await expectSamePodsBack(() => m1.must("systemctl", "start", "kubun"));
  });

  test("of one node is graceful with an agent in the foreground", async () => {
    await m1.must(
      "sh",
      "-ec",
      "systemctl stop kubun; rm /run/systemd/system/kubun-shutdown.service; systemctl daemon-reload",
    );
    await m1.must("sh", "-c", "setsid systemd-run --scope agent up >/var/log/agent 2>&1 &");
    await until("the agent is ready", () => m1.must("grep", "is ready", "/var/log/agent"));
    await m1.shutDown();
    expectGracefulStop();
    await expectSamePodsBack(() => m1.boot());
    expect(await m1.must("cat", "/var/log/agent")).toContain("SIGTERM: shutting down");
  });

  test("of one node that skips all systemd units marks no Job complete", async () => {
    await m1.run("systemctl", "reboot", "--force");
    await m1.untilOff();
    await expectSamePodsBack(() => m1.boot());
  });

  test("of the leader loses no request, reschedules pods that fit elsewhere, and is reported", async () => {
    for (const machine of [m2, m3]) await cluster.install(machine);
    await cluster.apply(
      ...webServer("everywhere", { replicas: 3, node: "m1", nodePort: 30001 }),
      ...webServer("single", { replicas: 1, node: "m1", nodePort: 30002 }),
    );
    const onM1 = (pods: readonly Pod[]) => pods.filter(({ spec }) => spec?.nodeName === "m1");
    const staying = onM1(await untilReady(m1, 6)).filter(({ metadata }) => /^(bare|everywhere)/.test(metadata.name));
    await until("the cluster is healthy", async () => (await statusOn(m2)).healthy);
    const traffic = await startTraffic(`http://${m2.address}:30001`);
    await m1.shutDown();
    expect(await traffic.stop()).toMatchObject({ failed: 0 });

    await until("the Job runs elsewhere", async () => notesOf("job") === "start\nhook\nstop\nstart\n");
    await m2.must("agent", "delete", "job", "job");
    expect(uidsOf(onM1(await podsSeenBy(m2)))).toEqual(uidsOf(staying));
    expect((await statusOn(m2)).problems).toContainEqual(
      expect.objectContaining({ code: "NodeShutDown", severity: "warning" }),
    );
    await m1.boot();
    expect(uidsOf(onM1(await untilReady(m2, 5)))).toEqual(uidsOf(staying));
  });

  test("of each node in turn works with the documented reboot loop", async () => {
    const [, loop] = /## Patch all nodes.*?```sh[^\n]*\n(.*?)```/s.exec(
      readFileSync("docs/guides/maintenance.md", "utf8"),
    )!;
    const kubeconfig = await m1.must("cat", "/var/lib/kubun/admin.kubeconfig");
    writeFileSync(join(notes, "kubeconfig"), kubeconfig.replaceAll("127.0.0.1", m1.address));
    const workstation = `export KUBECONFIG=${notes}/kubeconfig
      agent() { ${agentPath} "$@"; }
      ssh() { case "$*" in *reboot) echo "$1" >${notes}/rebooting;; esac; }`;
    const script = run(["sh", "-c", `${workstation}\n${loop}`], { timeoutMs: 600_000 });
    for (const machine of cluster.machines) {
      await until(`it is the turn of ${machine.name}`, async () => notesOf("rebooting") === `${machine.name}\n`);
      expect((await machine.must("agent", "get", "pods")).match(/ 1\/1 .*Running/g)).toHaveLength(5);
      await machine.reboot();
    }
    expect(await script).toMatchObject({ code: 0 });
  });

  test("of all nodes is graceful even for the last one, which has no quorum", async () => {
    await Promise.all([m2.shutDown(), m3.shutDown()]);
    await m1.shutDown();
    expectGracefulStop();
    await Promise.all(cluster.machines.map((machine) => machine.boot()));
    await until("the pod starts", async () => notesOf("bare").endsWith("start\n"));
    await untilReady(m1, 5);
  });
});
