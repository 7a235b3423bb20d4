/**
 * Repeatedly kills the agent with SIGKILL during writes. No acknowledged write may be lost, and no container may
 * restart.
 */
import { describe, expect, test } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { buildAgentImage, selfImage } from "./images.ts";

const crashes = isLongRun ? 40 : 4;

describe.skipIf(cannotRun(skipReason))("crash", () => {
  test(`no acknowledged write is lost in ${crashes} SIGKILLs during a create loop`, async () => {
    await using cluster = new Cluster();
    await cluster.start();
    await buildAgentImage(cluster);
    await cluster.must([
      "create",
      "deployment",
      "steady",
      `--image=${selfImage}`,
      "--replicas=2",
      "--",
      "agent",
      "hello",
    ]);
    await cluster.must(["rollout", "status", "deployment/steady", "--timeout=60s"]);
    const before = await containersOf(cluster);

    const acknowledged: string[] = [];
    let running = true;
    let attempt = 0;
    const creator = async () => {
      while (running) {
        attempt += 1;
        const name = `object-${attempt}`;
        const result = await cluster.kubectl(["create", "configmap", name, `--from-literal=n=${attempt}`], {
          timeoutMs: 10_000,
        });
        if (result.code === 0) acknowledged.push(name);
      }
    };
    const creators = [creator(), creator()];
    for (let crash = 0; crash < crashes; crash += 1) {
      const seen = acknowledged.length;
      await eventually("a few more objects are acknowledged", async () => acknowledged.length >= seen + 3, 60_000);
      await cluster.crash();
      await cluster.start();
    }
    running = false;
    await Promise.all(creators);

    const names = (await cluster.must(["get", "configmaps", "-o", "jsonpath={.items[*].metadata.name}"])).split(" ");
    expect(acknowledged.filter((name) => !names.includes(name))).toEqual([]);
    expect(acknowledged.length).toBeGreaterThan(crashes * 2);
    await cluster.must(["rollout", "status", "deployment/steady", "--timeout=60s"]);
    expect(await containersOf(cluster)).toEqual(before);
  });

  test("Lease renewals that share a sync survive a SIGKILL", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    const names = ["a", "bb", "ccc", "dddd", "eeeee", "ffffff"];
    const items = names.map((name) => ({
      apiVersion: "coordination.k8s.io/v1",
      kind: "Lease",
      metadata: { name },
      spec: { holderIdentity: name, leaseDurationSeconds: 15, renewTime: "2027-01-01T00:00:00.000000Z" },
    }));
    await cluster.must(["create", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
    const renewTime = "2027-01-01T00:00:02.000000Z";
    const patch = JSON.stringify({ spec: { renewTime } });
    await Promise.all(names.map((name) => cluster.must(["patch", "lease", name, "-p", patch])));
    await cluster.crash();
    await cluster.start();
    const times = await cluster.must(["get", "leases", "-o", "jsonpath={.items[*].spec.renewTime}"]);
    expect<string[]>(times.split(" ")).toEqual(names.map(() => renewTime));
  });

  test("a watch resumes from before a SIGKILL", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    const from = await cluster.must(["create", "configmap", "gone", "-o", "jsonpath={.metadata.resourceVersion}"]);
    await cluster.must(["delete", "configmap", "gone"]);
    await cluster.crash();
    await cluster.start();
    const query = `watch=1&timeoutSeconds=1&fieldSelector=metadata.name%3Dgone&resourceVersion=${from}`;
    const event = await cluster.must(["get", "--raw", `/api/v1/namespaces/default/configmaps?${query}`]);
    expect(JSON.parse(event)).toMatchObject({ type: "DELETED", object: { metadata: { name: "gone" } } });
  });

  /** Returns container IDs and restart counts. If they are unchanged, no pod restarted. */
  async function containersOf(cluster: Cluster): Promise<readonly string[]> {
    const path =
      "jsonpath={range .items[*]}{.metadata.name} {.status.containerStatuses[0].containerID} {.status.containerStatuses[0].restartCount}{'\\n'}{end}";
    return (await cluster.must(["get", "pods", "-l", "app=steady", "-o", path])).trim().split("\n").sort();
  }
});
