/** Tests faults that `agent status` can find only through active checks. Each test also applies the remedy. */
import { describe, expect, test } from "bun:test";
import { copyFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ProblemCode } from "#cmd/agent/problems.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { skipReason } from "../e2e/harness.ts";
import { importBusybox } from "../e2e/images.ts";
import { removeDurablySync, removeMirror } from "#lib/base/io.ts";
import { eventually } from "../support/eventually.ts";
import { withConsequences } from "../support/problems.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { overlayHostConfig, waitForHealthyHost, waitMs } from "./expectations.ts";
import { Host, podOf } from "./host.ts";

const testMs = 600_000;

/** Starts the first of `count` hosts. */
async function startHosts(count: number) {
  const stack = new AsyncDisposableStack();
  stack.use(await overlayHostConfig());
  const hosts = stack.use(new NetworkSegment(count)).machines.map((machine) => stack.use(new Host(machine)));
  const [first, second, third] = hosts as [Host, Host, Host];
  await first.node.start();
  const joinAs = async (host: Host, role: "worker" | "voter") => {
    const token = (await first.agent("token", "create")).stdout.trim();
    host.flags.push("--role", role);
    await host.node.join(first.address, token);
  };
  return { first, second, third, joinAs, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** Waits until `agent status` reports the problem and exits with 1. Returns the problem. */
const reports = (host: Host, code: ProblemCode) =>
  eventually(
    code,
    async () => {
      const { code: exitCode, stdout } = await host.agent("status", "-o", "json");
      const { problems } = JSON.parse(stdout) as Awaited<ReturnType<Host["status"]>>;
      const found = withConsequences(problems).find((each) => each.code === code);
      return exitCode === 1 && found ? found : Promise.reject(new Error(JSON.stringify(problems)));
    },
    waitMs,
    1_000,
  );

/** Runs the `agent` command that a text quotes. */
async function runQuoted(host: Host, text: string, ...flags: readonly string[]): Promise<void> {
  const words = /"agent ([^"]+)"/.exec(text)![1]!.split(" ");
  expect(await host.agent(...words, ...flags)).toMatchObject({ code: 0 });
}

const apply = (host: Host, object: object) => host.node.must(["apply", "-f", "-"], { stdin: JSON.stringify(object) });
const isReady = (host: Host, pod: string) =>
  host.node.must(["wait", "--for=condition=Ready", `pod/${pod}`, "--timeout=100s"], { timeoutMs: waitMs });

describe.skipIf(cannotRun(skipReason))("agent status", () => {
  test(
    "a snapshot restored under a new name starts, and runs pods",
    async () => {
      await using hosts = await startHosts(2);
      const { first, second } = hosts;
      const file = join(testDirectory(), "cluster.db");
      expect(await first.agent("snapshot", "save", file)).toMatchObject({ code: 0 });
      await first.node.stop();

      expect(await second.agent("snapshot", "restore", file, "--node-name", "m2")).toMatchObject({ code: 0 });
      await second.node.start();
      await importBusybox(second.node);
      await apply(second, podOf("web", "exec sleep 1000"));
      await isReady(second, "web");
      const ranges = await second.node.must(["get", "nodes", "-o", "jsonpath={.items[*].spec.podCIDR}"]);
      expect(ranges).toBe("10.42.1.0/24");
    },
    testMs,
  );

  test.each([
    ["worker", ["node.json", "pki"]],
    ["voter", ["node.json", "pki", "member", "encryption.keys"]],
  ] as const)(
    "a clone of a running %s is rejected and reported",
    async (role, files) => {
      await using hosts = await startHosts(3);
      const { first, second: original, third: clone } = hosts;
      await hosts.joinAs(original, role);
      await original.node.stop();
      for (const name of files)
        cpSync(join(original.node.dataDirectory, name), join(clone.node.dataDirectory, name), { recursive: true });
      await original.node.join();
      clone.flags.splice(0, Infinity, ...original.flags);

      const cloneStart = clone.node.join().then(
        () => "started",
        () => "exited",
      );
      expect(await reports(first, "NodeCloned")).toMatchObject({
        object: { name: "m2" },
        detail: expect.stringContaining(clone.address),
      });
      await reports(clone, "NodeCloned");
      expect(clone.node.output).toContain("another machine already runs m2");
      // The clone does not take over while the original restarts.
      await original.node.stop();
      await eventually(
        "the silence",
        async () => (await first.node.must(["get", "node", "m2"])).includes("NotReady"),
        waitMs,
      );
      await original.node.join();
      expect(await first.node.must(["get", "node", "m2", "-o", "jsonpath={..addresses[0].address}"])).toBe(
        original.address,
      );

      await clone.node.stop();
      expect(await cloneStart).toBe("exited");
      await waitForHealthyHost(first);
    },
    testMs,
  );

  test(
    "a node with a read-only disk accepts no new pods",
    async () => {
      await using hosts = await startHosts(1);
      const { first } = hosts;
      const volumes = join(first.node.dataDirectory, "kubelet", "volumes");
      mkdirSync(volumes, { recursive: true });
      await importBusybox(first.node);
      await mustRun(["mount", "-t", "tmpfs", "-o", "ro", "tmpfs", volumes]);
      await using _mount = {
        [Symbol.asyncDispose]: async () => {
          await mustRun(["umount", volumes]);
        },
      };

      expect((await reports(first, "DiskNotWritable")).detail).toContain("EROFS");
      await eventually(
        "the taint",
        async () => (await first.node.must(["describe", "node", "m1"])).includes("disk-not-writable"),
        waitMs,
      );
      await apply(first, podOf("late", "exec sleep 1000"));
      await first.node.must(["wait", "--for=condition=PodScheduled=false", "pod/late"]);

      await mustRun(["mount", "-o", "remount,rw", volumes]);
      await isReady(first, "late");
      await waitForHealthyHost(first);
    },
    testMs,
  );

  test(
    "reports lost keys and files, and the failure of the last start",
    async () => {
      await using hosts = await startHosts(1);
      const { first } = hosts;
      const pathOf = (name: string) => join(first.node.dataDirectory, name);
      await first.node.must(["create", "secret", "generic", "password", "--from-literal=value=1"]);
      const copy = join(testDirectory(), "keys");
      copyFileSync(pathOf("encryption.keys"), copy);

      // A running server has the keys in its memory.
      removeDurablySync(pathOf("encryption.keys"));
      await eventually("the key file", async () => existsSync(pathOf("encryption.keys")), waitMs);
      expect(readFileSync(pathOf("encryption.keys"))).toEqual(readFileSync(copy));

      const nodeFile = readFileSync(pathOf("node.json"));
      await reports(first, "FilesRepaired");
      rmSync(pathOf("quarantine"), { recursive: true });
      removeDurablySync(pathOf("node.json"));
      expect((await reports(first, "DataFilesMissing")).detail).toContain("node.json");
      writeFileSync(pathOf("node.json"), nodeFile, { mode: 0o600 });
      await waitForHealthyHost(first);

      await first.node.stop();
      removeMirror(pathOf("encryption.keys"));
      writeFileSync(pathOf("encryption.keys"), "garbage\n");
      await expect(first.node.start()).rejects.toThrow("encryption.keys");
      const { problems } = await first.status();
      expect(problems).toMatchObject([{ code: "AgentDown", detail: expect.stringContaining("encryption.keys") }]);

      writeFileSync(pathOf("encryption.keys"), "");
      await first.node.start();
      expect((await reports(first, "SecretsUnreadable")).detail).toContain("secrets/default/password");
      expect(await first.agent("encryption", "import", copy)).toMatchObject({ code: 0 });
      await waitForHealthyHost(first);
      await first.node.stop();
      expect((await reports(first, "AgentDown")).detail).not.toContain("encryption.keys");
    },
    testMs,
  );

  test(
    "reports firewalls that block only new connections, and a full conntrack table",
    async () => {
      await using hosts = await startHosts(2);
      const { first, second } = hosts;
      await hosts.joinAs(second, "worker");
      await waitForHealthyHost(first);
      const block = (host: Host, hook: string, rule: string) =>
        host.sh(
          `nft add table ip admin; nft 'add chain ip admin ${hook} { type filter hook ${hook} priority 5; }'; nft 'add rule ip admin ${hook} ${rule}'`,
        );

      await block(first, "input", `ip saddr ${second.address} tcp dport 6443 ct state new drop`);
      await block(second, "forward", "ip saddr 10.42.0.0/16 ip daddr != 10.42.0.0/15 ct status != dnat reject");
      expect(await reports(first, "PodEgressBlocked")).toMatchObject({ object: { name: "m2" } });
      expect((await reports(first, "ServerPortBlocked")).remedy).toContain("TCP port 6443 from m2 to m1");
      for (const host of [first, second]) await host.sh("nft delete table ip admin");
      await waitForHealthyHost(first);

      // The limit is host-wide, so the test fills its own namespace's table instead of lowering it.
      const flows = Number(await second.sh("cat /proc/sys/net/netfilter/nf_conntrack_max"));
      const flood = join(testDirectory(), "flood.js");
      writeFileSync(
        flood,
        `const socket = await Bun.udpSocket({ port: 9 });
        for (let round = 0; round < 12; round++) {
          for (let flow = 0; flow < ${flows}; flow++) {
            try { socket.send("x", 9, "127." + [1 + (flow >> 16), (flow >> 8) & 255, flow & 255].join(".")); } catch {}
          }
          await Bun.sleep(10_000);
        }`,
      );
      const stopFlood = second.serve(`${process.execPath} ${flood}`);
      await reports(second, "ConntrackFull");
      await stopFlood();
      await waitForHealthyHost(first);
    },
    testMs,
  );

  test(
    "reports a dead webhook, a forgotten cordon, and a deleted default class",
    async () => {
      await using hosts = await startHosts(1);
      const { first } = hosts;
      await importBusybox(first.node);
      await first.node.must(["cordon", "m1"]);
      await apply(first, podOf("web", "exec sleep 1000"));
      await first.node.must(["delete", "storageclass", "local"]);
      await apply(first, {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: { name: "data" },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
      });
      await apply(first, {
        apiVersion: "admissionregistration.k8s.io/v1",
        kind: "ValidatingWebhookConfiguration",
        metadata: { name: "left-over" },
        webhooks: [
          {
            name: "policy.example.com",
            admissionReviewVersions: ["v1"],
            sideEffects: "None",
            clientConfig: { service: { namespace: "default", name: "uninstalled" } },
            rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["secrets"] }],
          },
        ],
      });

      await runQuoted(first, (await reports(first, "WebhookUnavailable")).remedy);
      await first.node.must(["create", "secret", "generic", "accepted"]);
      await runQuoted(first, `"${(await reports(first, "PodUnschedulable")).command}"`);
      expect((await reports(first, "ClaimNotBound")).remedy).toContain("restart the leader's agent");
      await first.node.stop();
      await first.node.start();
      await isReady(first, "web");
      await waitForHealthyHost(first);
    },
    testMs,
  );

  test(
    "reports a lost backup password, and a saved host path on another disk that is deleted",
    async () => {
      await using hosts = await startHosts(1);
      const { first } = hosts;
      const directory = testDirectory();
      const [disk, key, target] = ["disk", "key", "backups"].map((name) => join(directory, name)) as [
        string,
        string,
        string,
      ];
      const path = join(disk, "data");
      mkdirSync(disk);
      await mustRun(["mount", "-t", "tmpfs", "tmpfs", disk]);
      await using _mount = {
        [Symbol.asyncDispose]: async () => {
          await mustRun(["umount", "--lazy", disk]);
        },
      };
      mkdirSync(path);
      writeFileSync(join(path, "rows"), "saved");
      writeFileSync(key, "a password of the test");
      await importBusybox(first.node);
      const { metadata, spec } = podOf(
        "db",
        "while test -e /data/rows; do sleep 1; done; exit 1",
        { volumeMounts: [{ name: "data", mountPath: "/data" }] },
        [{ name: "data", hostPath: { path } }],
      );
      const deployment = { selector: { matchLabels: metadata.labels }, template: { metadata, spec } };
      await apply(first, { apiVersion: "apps/v1", kind: "Deployment", metadata, spec: deployment });
      await first.node.must(["rollout", "status", "deploy/db", "--timeout=100s"], { timeoutMs: waitMs });
      await runQuoted(first, `"agent volume include m1:${path}"`);
      await runQuoted(first, `"agent backup create --to ${target} --password-file ${key}"`);

      const secret = await first.node.must(["get", "backups.kubun.dev", "-o", "jsonpath={..secretName}"]);
      await first.node.must(["delete", "secret", "-n", "kube-system", secret]);
      expect((await first.agent("backup", "create")).stderr).toContain("pass the password that you saved");
      await runQuoted(first, (await reports(first, "BackupPasswordMissing")).remedy.replace("FILE", key));

      rmSync(path, { recursive: true });
      await runQuoted(first, (await reports(first, "HostPathMissing")).remedy, "--yes");
      expect(readFileSync(join(path, "rows"), "utf8")).toBe("saved");
    },
    testMs,
  );
});
