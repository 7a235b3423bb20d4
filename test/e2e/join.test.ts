/** Tests a cluster of several agents on one host: joins, requests to each agent, agent failures, and tokens. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";

const simulated = ["--runtime", "simulated", "--disable", "proxy,dns"];

/** An agent on this host with its own loopback address. */
function node(n: number, more: readonly string[] = []): Cluster {
  return new Cluster(["--node-name", `n${n}`, ...simulated, ...more], { bind: `127.0.0.${n}` });
}

interface Member {
  readonly name: string;
  readonly role: string;
  readonly id: string;
  readonly isActive?: boolean;
}

async function members(of: Cluster): Promise<readonly Member[]> {
  const { stdout, code, stderr } = await of.cli(["member", "list", "-o", "json"]);
  if (code !== 0) throw new Error(stderr);
  return JSON.parse(stdout) as Member[];
}

const roles = async (of: Cluster): Promise<Record<string, string>> =>
  Object.fromEntries((await members(of)).map(({ name, role }) => [name, role]));

async function token(of: Cluster, ...flags: string[]): Promise<string> {
  const { stdout, code, stderr } = await of.cli(["token", "create", ...flags]);
  if (code !== 0) throw new Error(stderr);
  return stdout.trim();
}

function isVoting(found: Record<string, string>, count: number): boolean {
  return Object.values(found).filter((role) => role === "voter" || role === "leader").length === count;
}

describe.skipIf(cannotRun(skipReason))("a cluster of several nodes", () => {
  const nodes = [1, 2, 3].map((n) => node(n));
  const [first, second, third] = nodes as [Cluster, Cluster, Cluster];
  const living = () => nodes.filter((each) => each.isUp);

  beforeAll(async () => {
    await first.start();
    const secret = await token(first, "--uses", "2");
    await second.join("localhost", secret);
    // A node can join through any other node.
    await third.join("127.0.0.2:6443", secret);
  });
  afterAll(async () => {
    for (const each of nodes) await each[Symbol.asyncDispose]();
  });

  test("has three voters, and every node shows them", async () => {
    for (const each of nodes) await eventually("three voters", async () => isVoting(await roles(each), 3));
    // A server that responds late to the leader is briefly reported as a problem.
    await eventually("status has no problem", async () => {
      const { code, stdout } = await second.cli(["status", "--data-dir", second.dataDirectory]);
      return code === 0 && /Store\s+.*3 voters/.test(stdout);
    });
  });

  test("serves the API at every node, and a write through one node is visible on all others", async () => {
    await second.must(["create", "configmap", "shared", "--from-literal=a=1"]);
    for (const each of nodes) {
      expect(await each.must(["get", "configmap", "shared", "-o", "jsonpath={.data.a}"])).toBe("1");
    }
    const watch = Bun.spawn([agentPath, "get", "configmap", "shared", "-w", "-o", "name"], {
      env: { ...process.env, KUBECONFIG: third.kubeconfig },
      stdout: "pipe",
    });
    const lines = watch.stdout.getReader();
    await lines.read();
    await first.must(["label", "configmap", "shared", "seen=yes"]);
    expect(new TextDecoder().decode((await lines.read()).value)).toBe("configmap/shared\n");
    watch.kill();
    await watch.exited;
  });

  test.skipIf(cannotRun(skipReason, noTool("etcdctl")))("etcdctl lists all members from every endpoint", async () => {
    const pki = (name: string) => join(third.dataDirectory, "pki", name);
    const env = {
      ETCDCTL_ENDPOINTS: "https://127.0.0.3:2379",
      ETCDCTL_CACERT: pki("etcd-ca.crt"),
      ETCDCTL_CERT: pki("etcd-client.crt"),
      ETCDCTL_KEY: pki("etcd-client.key"),
    };
    const ctl = (...words: string[]) => run([cachedTool("etcdctl")!, ...words], { env });
    await eventually("all three members answer", async () => {
      const { code, stdout } = await ctl("endpoint", "status", "--cluster", "-w", "json");
      const endpoints = code === 0 ? (JSON.parse(stdout) as { readonly Endpoint: string }[]) : [];
      const expected = ["https://127.0.0.1:2379", "https://127.0.0.2:2379", "https://127.0.0.3:2379"];
      return (
        endpoints
          .map(({ Endpoint }) => Endpoint)
          .sort()
          .join() === expected.join()
      );
    });
    const { stdout } = await ctl("member", "list");
    for (const name of ["n1", "n2", "n3"]) expect(stdout).toContain(`, ${name}, https://`);
    // Writes through one follower and reads through another one.
    expect((await ctl("put", "mine", "through any")).code).toBe(0);
    const other = await run([cachedTool("etcdctl")!, "get", "mine", "--print-value-only"], {
      env: { ...env, ETCDCTL_ENDPOINTS: "https://127.0.0.2:2379" },
    });
    expect(other.stdout).toBe("through any\n");
  });

  test("a kubeconfig has a context for every server", async () => {
    await eventually("all contexts", async () => {
      const contexts = await first.must(["config", "get-contexts", "-o", "name"]);
      return contexts.trim().split("\n").sort().join() === "kubun,kubun-n2,kubun-n3";
    });
    expect(await first.must(["get", "nodes", "--context", "kubun-n3", "-o", "name"])).toBe(
      "node/n1\nnode/n2\nnode/n3\n",
    );
    // Each server's certificate includes the other servers' addresses, because workers forward connections to them.
    const cross = await first.kubectl(["get", "--raw", "/version", "--server", "https://127.0.0.2:6443"]);
    expect(cross.code).toBe(0);
  });

  test("loses no acknowledged write when its leader is killed repeatedly", async () => {
    await first.must(["create", "deployment", "web", "--image=example.com/web", "--replicas=3"]);
    await first.must(["wait", "deployment/web", "--for=condition=Available", "--timeout=60s"]);
    const acknowledged: string[] = [];
    for (let round = 0; round < (isLongRun ? 8 : 2); round++) {
      const asked = living()[0]!;
      const leader = (await members(asked)).find(({ role }) => role === "leader")!;
      const victim = nodes[Number(leader.name.slice(1)) - 1]!;
      await victim.crash();
      const other = living()[0]!;
      for (let i = 0; i < 5; i++) {
        const name = `c-${round}-${i}`;
        await eventually("a write is accepted", async () => {
          const made = await other.kubectl(["create", "configmap", name, "--request-timeout=5s"]);
          return made.code === 0 || made.stderr.includes("AlreadyExists");
        });
        acknowledged.push(`configmap/${name}`);
      }
      await other.must(["scale", "deployment/web", `--replicas=${4 + round}`]);
      await eventually("the controllers work", async () => {
        const ready = await other.must(["get", "deployment/web", "-o", "jsonpath={.status.readyReplicas}"]);
        return ready === String(4 + round);
      });
      await victim.join();
    }
    for (const each of nodes) {
      const present = (await each.must(["get", "configmaps", "-o", "name"])).trim().split("\n");
      expect(acknowledged.filter((name) => !present.includes(name))).toEqual([]);
    }
    // No pod runs twice.
    const pods = await first.must(["get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].metadata.name}"]);
    expect(new Set(pods.split(" ")).size).toBe(pods.split(" ").length);
  });

  test("accepts writes during a rolling restart of all servers", async () => {
    for (const each of nodes) {
      await each.stop();
      const other = living()[0]!;
      await eventually("a write is accepted", async () => {
        const made = await other.kubectl(["annotate", "configmap", "shared", `at=${Date.now()}`, "--overwrite"]);
        return made.code === 0;
      });
      await each.join();
    }
    await eventually("three voters", async () => isVoting(await roles(first), 3));
  });

  test("without a quorum, writes fail, stale reads succeed, and status shows the reason", async () => {
    const asked = first;
    await second.stop();
    await third.stop();
    await eventually("status shows that there is no leader", async () => {
      const { code, stdout } = await asked.cli(["status", "--data-dir", asked.dataDirectory]);
      return code === 1 && stdout.includes("2 of the 3 voters must work");
    });
    const old = await asked.kubectl(["get", "--raw", "/api/v1/namespaces/default/configmaps?resourceVersion=0"]);
    expect(old.stdout).toContain("shared");
    const archive = `${asked.dataDirectory}/support.tar.gz`;
    await asked.cli(["support", archive]);
    const { stdout: packed } = await run([
      "tar",
      "-xzOf",
      archive,
      "--wildcards",
      "*/status.json",
      "*/configmaps.json",
    ]);
    expect(["StoreWithoutLeader", '"shared"'].filter((text) => !packed.includes(text))).toEqual([]);
    const refused = await asked.kubectl(["create", "configmap", "late", "--request-timeout=20s"]);
    expect(refused.code).not.toBe(0);
    await second.join();
    await third.join();
    await eventually("writes again", async () => (await asked.kubectl(["create", "configmap", "later"])).code === 0);
  });
});

describe.skipIf(cannotRun(skipReason))("a cluster that has lost its quorum permanently", () => {
  test("is recovered from one server; the others join again, and old revisions are expired", async () => {
    const nodes = [1, 2, 3].map((n) => node(n));
    const [first, second, third] = nodes as [Cluster, Cluster, Cluster];
    try {
      await first.start();
      const secret = await token(first, "--uses", "2");
      await second.join("127.0.0.1", secret);
      await third.join("127.0.0.1", secret);
      await eventually("three voters", async () => isVoting(await roles(first), 3));
      for (let i = 0; i < 10; i++) await first.must(["create", "configmap", `c-${i}`]);
      const version = await first.must(["get", "configmap", "c-9", "-o", "jsonpath={.metadata.resourceVersion}"]);
      await second.crash();
      const early = await first.cli(["recover", "--yes", "--data-dir", second.dataDirectory]);
      expect([early.code, early.stderr]).toEqual([1, expect.stringContaining("still has a quorum")]);
      await third.crash();
      const recover = ["recover", "--data-dir", first.dataDirectory];
      const running = await first.cli([...recover, "--yes"]);
      expect([running.code, running.stderr]).toEqual([1, expect.stringContaining("stop it first")]);
      await first.crash();
      const asked = await first.cli(recover);
      expect([asked.code, asked.stderr]).toEqual([1, expect.stringContaining("its cluster had 3 members")]);
      const done = await first.cli([...recover, "--yes"]);
      expect([done.code, done.stdout]).toEqual([0, expect.stringContaining("the only server of the new cluster")]);
      const leftover = join(first.dataDirectory, "member.new-7");
      mkdirSync(leftover);
      await first.start();
      expect(existsSync(leftover)).toBe(false);
      const again = await first.cli(["recover", "--yes", "--data-dir", second.dataDirectory]);
      expect([again.code, again.stderr]).toEqual([1, expect.stringContaining("was already recovered or restored")]);
      const present = await first.must(["get", "configmaps", "-o", "name"]);
      for (let i = 0; i < 10; i++) expect(present).toContain(`configmap/c-${i}\n`);
      const stale = await first.kubectl(["get", "--raw", `/api/v1/configmaps?watch=1&resourceVersion=${version}`]);
      expect(stale.stdout + stale.stderr).toContain("Expired");
      expect(await roles(first)).toEqual({ n1: "leader" });
      await second.join("127.0.0.1", await token(first));
      await eventually("the node is a learner", async () => (await roles(first))["n2"] === "learner");
    } finally {
      for (const each of nodes) await each[Symbol.asyncDispose]();
    }
  });
});

describe.skipIf(cannotRun(skipReason))("a joining node", () => {
  const cluster = node(1);
  beforeAll(() => cluster.start());
  afterAll(() => cluster[Symbol.asyncDispose]());

  const refused = async (n: number, secret: string, more: readonly string[] = []) => {
    const outsider = node(n, more);
    const flags = ["--bind", `127.0.0.${n}`, "--data-dir", outsider.dataDirectory, ...outsider.flags];
    const { code, stderr } = await run([agentPath, "join", "127.0.0.1", "--token-file", "-", ...flags], {
      stdin: secret,
    });
    expect([code, existsSync(join(outsider.dataDirectory, "node.json"))]).toEqual([1, false]);
    return stderr;
  };

  test("needs a valid token, and is told why an invalid token is rejected", async () => {
    const good = await token(cluster);
    expect(await refused(4, "rubbish")).toContain("is not a join token");
    expect(await refused(4, good.slice(0, -2) + "xx")).toContain("the token is not known here");
    const otherHash = `kubun1.${"A".repeat(43)}.${good.split(".").slice(2).join(".")}`;
    expect(await refused(4, otherHash)).toContain("belongs to another cluster");
    const short = await token(cluster, "--ttl", "1ms");
    expect(await refused(4, short)).toContain("the token has expired");
    await cluster.cli(["token", "delete", good]);
    expect(await refused(4, good)).toContain("the token is not known here");
    // Token secrets appear neither in lists nor in the store.
    const listed = await cluster.cli(["token", "list", "-o", "json"]);
    expect(listed.stdout).not.toContain(short.split(".")[3]!);
  });

  test("can retry a failed join with its token, which no other machine can use", async () => {
    await using failed = node(4);
    const secret = await token(cluster);
    const flags = ["--bind", "127.0.0.4", "--data-dir", failed.dataDirectory, ...failed.flags];
    // The cluster admits the node before the node discovers that its flags are invalid.
    const wrong = ["--datastore-endpoint", "https://127.0.0.1:1"];
    const first = await run([agentPath, "join", "127.0.0.1", "--token", secret, ...flags, ...wrong]);
    expect([first.code, first.stderr]).toEqual([1, expect.stringContaining("omit --datastore-endpoint")]);
    expect(await refused(5, secret)).toContain("the token was used by n4; create another");
    await failed.join("127.0.0.1", secret);
    const listed = await cluster.cli(["token", "list"]);
    expect(listed.stdout).toMatch(new RegExp(`${secret.split(".")[2]} +server .* 1 of 1 .* by n4`));
    const rotated = await cluster.cli(["token", "rotate", secret]);
    expect(await refused(5, secret)).toContain("the token is not known here");
    await using other = node(5);
    await other.join("127.0.0.1", rotated.stdout.trim());
    for (const each of [other, failed]) await each.cli(["leave", "--yes", "--data-dir", each.dataDirectory]);
  });

  test("cannot reuse the name of a Ready node", async () => {
    const secret = await token(cluster);
    await eventually("the node is ready", async () => (await cluster.must(["get", "nodes"])).includes(" Ready"));
    expect(await refused(4, secret, ["--node-name", "n1"])).toContain(
      "a healthy node called n1 is already in the cluster",
    );
  });

  test("becomes a worker with a worker token: no store replica or CA keys, but a local API port", async () => {
    await using worker = node(5, ["--label", "disk=ssd", "--taint", "only=x:NoSchedule"]);
    await worker.join("127.0.0.1", await token(cluster, "--role", "worker"));
    expect((await roles(cluster))["n5"]).toBe("worker");
    expect(existsSync(join(worker.dataDirectory, "member"))).toBe(false);
    expect(existsSync(join(worker.dataDirectory, "pki", "ca.key"))).toBe(false);
    expect(existsSync(worker.kubeconfig)).toBe(false);
    await eventually(
      "the worker is ready",
      async () => (await cluster.must(["get", "node", "n5", "-L", "disk"])).match(/ Ready .*ssd/) !== null,
    );
    expect(await cluster.must(["get", "node", "n5", "-o", "jsonpath={.spec.taints[*].key}"])).toContain("only");
    // An administrator's certificate from the server also works on the worker's port.
    const through = ["get", "nodes", "-o", "name", "--server", "https://127.0.0.5:6443"];
    await eventually("the server's certificate names the worker", async () => {
      const { code, stdout } = await cluster.kubectl(through);
      return code === 0 && stdout === "node/n1\nnode/n5\n";
    });
    // The worker can read its own Node, but not other users' Secrets.
    const own = ["--kubeconfig", join(worker.dataDirectory, "kubelet.kubeconfig")];
    expect((await cluster.kubectl([...own, "get", "secrets", "-A"])).stderr).toContain("forbidden");
    await worker.stop();
    await worker.join();
    await eventually("the worker is back", async () => (await cluster.must(["get", "node", "n5"])).includes(" Ready"));
  });

  test("joins again with its old name after the loss of its disk, as a new member", async () => {
    const lost = node(6);
    await lost.join("127.0.0.1", await token(cluster));
    const before = (await members(cluster)).find(({ name }) => name === "n6")!;
    await lost.crash();
    await lost[Symbol.asyncDispose]();
    await eventually("the node is NotReady", async () =>
      (await cluster.must(["get", "node", "n6"])).includes("NotReady"),
    );
    await using again = node(6);
    await again.join("127.0.0.1", await token(cluster));
    const after = (await members(cluster)).find(({ name }) => name === "n6")!;
    expect(after.id).not.toBe(before.id);
    await eventually("the node is a learner", async () => (await roles(cluster))["n6"] === "learner");
    await cluster.cli(["member", "remove", "n6"]);
    await eventually("the old member is gone", async () => (await roles(cluster))["n6"] === undefined);
  });

  test("can leave: its pods move, another server becomes a voter, and its Node is deleted", async () => {
    const second = node(8);
    const third = node(9);
    const secret = await token(cluster, "--uses", "2");
    await second.join("127.0.0.1", secret);
    await third.join("127.0.0.1", secret);
    await eventually("three voters", async () => isVoting(await roles(cluster), 3));
    await cluster.must(["create", "deployment", "moving", "--image=example.com/x", "--replicas=6"]);
    await cluster.must(["wait", "deployment/moving", "--for=condition=Available", "--timeout=60s"]);
    // A leader transfers its leadership first.
    const leader = (await members(cluster)).find(({ role }) => role === "leader")!;
    const leaver = leader.name === "n8" ? second : third;
    const name = leaver === second ? "n8" : "n9";
    const left = await leaver.cli(["leave", "--yes", "--data-dir", leaver.dataDirectory]);
    expect([left.code, left.stdout]).toEqual([0, expect.stringContaining("agent reset --data-dir")]);
    expect(await leaver.agent!.exited).toBe(0);
    expect((await roles(cluster))[name]).toBeUndefined();
    expect((await cluster.kubectl(["get", "node", name])).stderr).toContain("NotFound");
    await eventually("one voter of two", async () => isVoting(await roles(cluster), 1));
    await eventually("all pods are on other nodes", async () => {
      const listed = await cluster.must([
        "get",
        "pods",
        "-l",
        "app=moving",
        "-o",
        "jsonpath={.items[*].spec.nodeName}",
      ]);
      const nodes = listed.split(" ");
      // A pod may still be bound to a node that an earlier test has stopped.
      const there = nodes.filter((each) => each === "n1" || each === (leaver === second ? "n9" : "n8"));
      return there.length === 6 && !nodes.includes(name);
    });
    await expect(leaver.join()).rejects.toThrow("this node has left its cluster");
    // The last server cannot leave.
    const other = leaver === second ? third : second;
    expect((await other.cli(["leave", "--yes", "--data-dir", other.dataDirectory])).code).toBe(0);
    const last = await cluster.cli(["leave", "--yes", "--data-dir", cluster.dataDirectory]);
    expect([last.code, last.stderr]).toEqual([1, expect.stringContaining("the only server")]);
    await Promise.all([second[Symbol.asyncDispose](), third[Symbol.asyncDispose]()]);
  });

  test("a copy of a node's data on another machine is rejected", async () => {
    await using copied = node(7);
    await copied.join("127.0.0.1", await token(cluster, "--role", "worker"));
    await copied.stop();
    const path = join(copied.dataDirectory, "node.json");
    const file = JSON.parse(readFileSync(path, "utf8"));
    await Bun.write(path, JSON.stringify({ ...file, cluster: { ...file.cluster, machineId: "another" } }));
    const flags = ["--bind", "127.0.0.7", "--data-dir", copied.dataDirectory, ...copied.flags];
    const { code, stderr } = await run([agentPath, "join", ...flags]);
    expect([code, stderr]).toEqual([1, expect.stringContaining("belongs to another machine")]);
    await run(["sh", "-c", stderr.slice(stderr.indexOf("sed -i"))]);
    expect(JSON.parse(readFileSync(path, "utf8"))).toEqual(file);
  });
});

describe.skipIf(cannotRun(skipReason))("a cluster that has lost its spare server", () => {
  const flags = ["--max-voters", "1", "--replace-voter-after", "5s"];
  const nodes = [1, 2, 3, 4].map((n) => node(n, flags));
  const [first, spare, worker, successor] = nodes as [Cluster, Cluster, Cluster, Cluster];

  afterAll(async () => {
    for (const each of nodes) await each[Symbol.asyncDispose]();
  });

  test("promotes a worker to a server, but none that joined with a worker's token", async () => {
    await first.start();
    const secret = await token(first, "--uses", "2");
    await spare.join("127.0.0.1", secret);
    await worker.join("127.0.0.1", await token(first, "--role", "worker"));
    await successor.join("127.0.0.1", secret);
    await eventually("there are one voter, one learner and two workers", async () =>
      Bun.deepEquals(await roles(first), { n1: "leader", n2: "learner", n3: "worker", n4: "worker" }),
    );
    const hasKeys = (of: Cluster): boolean => existsSync(join(of.dataDirectory, "pki", "ca.key"));
    expect([worker, successor].map(hasKeys)).toEqual([false, false]);
    await eventually("the workers are ready", async () =>
      (await first.must(["get", "nodes"]))
        .split("\n")
        .slice(3, 5)
        .every((line) => line.includes(" Ready")),
    );

    await spare.crash();
    await eventually("a worker has become a learner", async () => (await roles(first))["n4"] === "learner", 60_000);
    await eventually("the new server has the keys of the authorities", async () => hasKeys(successor));
    await eventually("the new server serves the API", async () => {
      const { code, stdout } = await successor.kubectl(["get", "nodes", "-o", "name"]);
      return code === 0 && stdout.split("\n").length === 5;
    });
    expect([(await roles(first))["n3"], hasKeys(worker)]).toEqual(["worker", false]);

    await spare.join();
    await eventually("the restarted server is a learner, too", async () => {
      const back = (await members(first)).find(({ name }) => name === "n2");
      return back?.role === "learner" && back.isActive === true;
    });
  });
});
