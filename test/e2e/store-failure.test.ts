/** An installed server keeps serving when its store or disk fails, and the printed remedies work under systemd. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Problem } from "#api/problems/index.ts";
import { cannotRun } from "../support/skip.ts";
import { skipReason } from "./harness.ts";
import { busyboxImage } from "./images.ts";
import { SystemdCluster, until, untilReady, webServer } from "./systemd-cluster.ts";
import { noSystemd, type SystemdMachine } from "./systemd-machine.ts";

const member = "/var/lib/kubun/member";
const damage = (pattern: string) =>
  `for f in ${member}/${pattern}; do echo xxxx | dd of=$f bs=1 seek=20 conv=notrunc; done`;

describe.skipIf(cannotRun(skipReason, noSystemd))("an installed single server", () => {
  let cluster: SystemdCluster;
  let machine: SystemdMachine;
  const sh = (script: string) => machine.must("sh", "-ec", script);
  const property = async (name: string) => (await sh(`systemctl show --value -p ${name} kubun`)).trim();
  const problem = (code: string) =>
    until(code, async () => {
      const { stdout } = await machine.run("agent", "status", "-o", "json");
      const found = (JSON.parse(stdout) as { problems: Problem[] }).problems.find((each) => each.code === code);
      if (found === undefined) throw new Error(stdout);
      return found;
    });
  const untilServing = () =>
    until("the Ingress and DNS respond", () =>
      sh(`curl -fsS -m 3 -H 'Host: web.example' http://${machine.address}
        nsenter -t $(pgrep -x httpd | head -1) -m -n -r /bin/timeout 3 /bin/nslookup -type=a web.default.svc.cluster.local`),
    );

  beforeAll(async () => {
    cluster = new SystemdCluster(1);
    machine = cluster.machines[0]!;
    await cluster.install(machine);
    await cluster.apply(...webServer("web", { replicas: 1, node: machine.name, nodePort: 30_080 }));
    await sh("agent create ingress web --rule 'web.example/*=web:80'");
    await untilServing();
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test("repairs its files from memory in agent check, and before it stops", async () => {
    expect(await sh(`${damage("*.log")}; agent check -o json || true`)).toContain(`repaired ${member}/`);
    await sh(`${damage("*.snapshot")}; systemctl restart kubun`);
    await untilReady(machine, 1);
  });

  test("serves after a reboot with a damaged store, and recovers from the latest backup", async () => {
    await sh(`agent snapshot save; agent create configmap late; echo secret-password >/root/key
      agent backup create --to /root/backups --password-file /root/key
      agent stop; ${damage("*.snapshot")}`);
    await machine.reboot();
    await untilServing();
    const { detail, remedy = "" } = await problem("StoreFailed");
    expect(detail).toMatch(/member\/\w+\.snapshot/);

    await sh(`${/"(agent .*?)"/.exec(remedy)?.[1]} --yes`);
    await until("the API is back", () => sh("agent get configmap late"));
    await untilServing();
    expect(await property("NRestarts")).toBe("0");
  });

  test("retries a failing start in one process, until the cause is gone or agent recover takes over", async () => {
    const breakSettings = async (): Promise<void> => {
      await sh("echo 'apiPort: wrong' >>/etc/kubun/config.yaml; ! systemctl restart kubun");
      await until("the agent waits", async () => (await property("StatusText")).startsWith("cannot start"));
    };
    const fixSettings = "sed -i /wrong/d /etc/kubun/config.yaml";

    await breakSettings();
    const pid = await property("MainPID");
    expect((await problem("AgentDown")).detail).toContain("wrong");
    await sh(fixSettings);
    await untilReady(machine, 1);
    expect(await property("MainPID")).toBe(pid);

    // The unit of a node that has joined runs this command instead.
    await sh("sed -i '/^ExecStart=/s/ up/ join/' /etc/systemd/system/kubun.service; systemctl daemon-reload");
    await breakSettings();
    await sh(`agent recover --yes; ${fixSettings}; systemctl start kubun`);
    await untilReady(machine, 1);
  });

  test("opens its store again once a failed write can succeed", async () => {
    await sh(`chattr +i ${member}/*.log; ! agent create configmap refused`);
    await until("reopening fails", async () => (await problem("StoreFailed")).detail?.includes(`open '${member}/`));
    await untilServing();
    await sh(`chattr -i ${member}/*.log`);
    await until("the API is back", () => sh("agent create configmap accepted"));
  });

  test("keeps serving on a disk that has become read-only, and says so", async () => {
    await untilServing();
    await sh(`agent run fenced --image ${busyboxImage} --annotations kubun.dev/fence-after=10s -- sleep 98765`);
    const findFenced = "pgrep -xf 'sleep 98765'";
    await until("the fenced pod runs", () => sh(findFenced));
    const pid = await property("MainPID");
    await sh("mount -o remount,abort /; ! agent create configmap lost");
    expect(await problem("StoreFailed")).toMatchObject({
      detail: expect.stringContaining(member),
      remedy: expect.stringContaining("dmesg"),
    });
    const { stdout: checks } = await machine.run("agent", "check", "-o", "json");
    expect(checks).toContain("DiskNotWritable");
    expect(checks).not.toContain("Use sudo");
    await until("the fence expires", () => sh(`${findFenced} >/dev/null && exit 1; echo gone`));
    await untilServing();
    expect(await property("MainPID")).toBe(pid);

    await sh("! systemctl restart kubun");
    expect((await problem("AgentDown")).detail).toContain("Its last run failed");
    await machine.cutPower();
    await machine.boot();
    await untilReady(machine, 2);
  });
});

test.skipIf(cannotRun(skipReason, noSystemd))(
  "one of three servers boots with a damaged log, and returns unaided",
  async () => {
    await using cluster = new SystemdCluster(3);
    for (const machine of cluster.machines) await cluster.install(machine);
    const victim = cluster.machines[1]!;
    await cluster.apply(...webServer("web", { replicas: 3, node: victim.name, nodePort: 30_080 }));
    await untilReady(victim, 3);
    const readIdentity = () =>
      victim.must("agent", "get", "node", victim.name, "-o", "jsonpath={.metadata.uid} {.spec.podCIDR}");
    const before = await readIdentity();

    await victim.must("sh", "-ec", `agent stop; ${damage("*.log")}`);
    await victim.reboot();
    await untilReady(victim, 3);
    await until(
      "three voters",
      async () => (await victim.must("agent", "member", "list")).match(/ (leader|voter) /g)?.length === 3,
    );
    expect(await readIdentity()).toBe(before);
  },
);
