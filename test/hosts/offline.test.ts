/**
 * Restarts and reboots a node while it is disconnected, and prints the time from each start to the first response.
 */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Pod } from "#api/types/core.v1.ts";
import { callAdminSocket } from "#app/index.ts";
import { killProcessesOf } from "#lab/chaos/machine-processes.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { systemClock } from "#lib/base/io.ts";
import { mountPointsBelow, unmountTree } from "#lib/linux/io.ts";
import { mustRun } from "#scripts/run.ts";
import { skipReason } from "../e2e/harness.ts";
import { importBusybox } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { overlayHostConfig, waitForHostProblem, waitMs } from "./expectations.ts";
import { Host } from "./host.ts";
import { offlineApplication, secretText, virtualIp } from "./offline-application.ts";

const offlineMs = isLongRun ? 300_000 : 0;
const testMs = 600_000 + offlineMs;

describe.skipIf(cannotRun(skipReason))("offline mode", () => {
  test(
    "a worker serves after a restart and two reboots, runs no pod twice, and catches up",
    async () => {
      await using shop = new Shop(await overlayHostConfig());
      const { server, edge } = shop;
      await shop.open(["--role", "worker"]);
      await server.node.must(["delete", "pod", "deleted"]);
      shop.dropPackets();
      await shop.serves("the loss of the link");
      const { since } = await shop.offline();
      writeFileSync(join(shop.shared, "finish"), "");
      await eventually("the end of the job", async () => (await shop.statusOf("job")) === "Completed");

      await edge.node.crash();
      await Promise.all([edge.node.restartOffline(), shop.serves("a restart")]);
      await shop.serves("the handover of the ports");
      expect(shop.startsOf("db")).toEqual(["m2"]);
      await shop.keepWriting(offlineMs / 3);

      await shop.cutPower();
      await server.node.must(["delete", "pod", "unwanted", "movable-0", "--force", "--ignore-not-found"]);
      shop.dropPackets();
      await Promise.all([edge.node.restartOffline(), shop.serves("a reboot with dropped packets")]);
      await shop.keepWriting(offlineMs / 3);

      await shop.cutPower();
      await Promise.all([edge.node.restartOffline(), shop.serves("a reboot without a cable")]);
      await shop.keepWriting(offlineMs / 3);
      expect((await shop.offline()).since).toBe(since);
      expect((await edge.agent("status")).stdout).toContain("default/fenced-0: Not started: its fence has ended");

      edge.machine.setConnected(true);
      await shop.catchesUp({ restarts: 2 });
      await server.node.must(["wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/job"]);
      for (const name of ["fenced", "movable"]) {
        await eventually(`the successor of ${name}`, async () => shop.startsOf(name).length > 1, waitMs);
        expect(shop.startsOf(name)).toEqual(["m2", "m1"]);
      }
      expect(["deleted", "job"].flatMap((name) => shop.startsOf(name))).toEqual(["m2", "m2"]);
      await eventually("the end of other pods", async () => shop.filesIn("kubelet/pods").length === 3, waitMs);

      shop.dropPackets();
      await edge.node.crash();
      truncateSync(join(edge.node.dataDirectory, "offline/kubelet"), 100);
      const started = edge.node.join();
      await waitForHostProblem(edge, /offline\/kubelet is damaged/);
      edge.machine.setDeaf([]);
      server.machine.setDeaf([]);
      await started;
      await shop.catchesUp({ restarts: 2 });

      await server.node.must(["delete", "node", "m2"]);
      await eventually("the removal of the cache", async () => shop.filesIn("offline").length === 0, waitMs);
    },
    testMs,
  );

  test(
    "a server that keeps its pods serves after a reboot, and loses none of them",
    async () => {
      await using shop = new Shop(await overlayHostConfig());
      const { server, edge } = shop;
      edge.flags.push("--label", "kubun.dev/keep-pods=true");
      await shop.open([]);
      await edge.node.stop();
      await shop.cutPower();
      const started = edge.node.join();
      await shop.serves("a reboot of a server");
      await eventually("the StatefulSet", async () => (await shop.statusOf("movable-0")) === "Running");
      await waitForHostProblem(server, /m2 is offline. Its pods stay/);
      await server.node.must(["taint", "node", "m2", "node.kubernetes.io/out-of-service:NoExecute"]);
      await server.node.must(["wait", "--for=condition=Ready=false", "pod/web", "--timeout=120s"]);

      edge.machine.setConnected(true);
      await started;
      await shop.catchesUp({ restarts: 1 });
      await server.node.must(["wait", "--for=condition=Ready", "pod/fenced-0", "--timeout=120s"]);
      for (const name of ["fenced", "movable", "unwanted"]) expect(shop.startsOf(name)).toEqual(["m2", "m2"]);

      await shop.cutPower();
      const { remedy } = await waitForHostProblem(server, /m2 is offline/);
      await server.node.must(/"kubectl (.*)"/.exec(remedy)![1]!.split(" "));
      await eventually("the successor", async () => shop.startsOf("movable").at(-1) === "m1", waitMs);
    },
    testMs,
  );
});

class Shop implements AsyncDisposable {
  readonly server: Host;
  readonly edge: Host;
  readonly shared = testDirectory();
  readonly #stack = new AsyncDisposableStack();
  readonly #acknowledged: string[] = [];

  constructor(settings: AsyncDisposable) {
    this.#stack.use(settings);
    const { machines } = this.#stack.use(new NetworkSegment(2));
    this.server = this.#stack.use(new Host(machines[0]!));
    this.edge = this.#stack.use(new Host(machines[1]!));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  /** Waits until the application runs on m2. Later pods are scheduled on m1. */
  async open(tokenFlags: readonly string[]): Promise<void> {
    const { node, address } = this.server;
    await node.start();
    await this.edge.node.join(address, (await node.cli(["token", "create", ...tokenFlags])).stdout.trim());
    await importBusybox(node);
    const { manifest, authority } = await offlineApplication(this.shared);
    writeFileSync(join(this.shared, "ca.crt"), authority);
    await node.must(["cordon", "m1"]);
    await node.must(["apply", "-f", "-"], { stdin: manifest });
    const pods = ["web", "far", "deleted", "unwanted", "job", "db-0", "fenced-0", "movable-0"];
    await eventually("the pods", () => node.must(["wait", "--for=condition=Ready", "pod", ...pods]), waitMs);
    await node.must(["uncordon", "m1"]);
    await node.must(["cordon", "m2"]);
    await eventually("the application", () => this.#write(), waitMs);
  }

  dropPackets(): void {
    this.edge.machine.setDeaf([this.server.machine]);
    this.server.machine.setDeaf([this.edge.machine]);
    this.edge.machine.setConnected(true);
  }

  /** Also unplugs the machine's network. */
  async cutPower(): Promise<void> {
    const { machine, node } = this.edge;
    machine.setConnected(false);
    await killProcessesOf({ clock: systemClock }, { machine, dataDirectory: node.dataDirectory });
    for (const path of await mountPointsBelow(node.dataDirectory)) await unmountTree(path);
    machine.reset();
    this.server.machine.setDeaf([]);
  }

  /** Waits until every route reaches the pods on m2, and none reaches m1. */
  async serves(after: string): Promise<void> {
    const startMs = performance.now();
    // A request that is sent too early may hang. The timeout grows, to allow for slow machines.
    const attempt = () => this.#write(Math.ceil((1 + performance.now() - startMs) / 10_000));
    await eventually(`an answer after ${after}`, attempt, waitMs, 100);
    console.log(`${((performance.now() - startMs) / 1000).toFixed(1)} s to the first answer after ${after}`);
    await eventually("only local endpoints", async () => {
      await this.offline();
      for (let round = 0; round < 8; round++) {
        const viaService = await this.#inWeb(post("web.default", "hostname"));
        const viaNodePort = await this.#curl(`http://${this.edge.address}:30080`, "hostname");
        expect([viaService, viaNodePort]).toEqual(["web\n", "web\n"]);
      }
      return true;
    });
    expect(await this.#inWeb("cat /secret/text /var/run/secrets/*/*/token")).toStartWith(`${secretText}ey`);
    const connect = "nc -w 1 web.default 80 -e true || echo denied";
    expect([await this.#inWeb(connect), await this.#inDb(connect)]).toEqual(["", "denied\n"]);
    expect(await this.#inWeb("nslookup store.default.svc.cluster.local")).toContain(virtualIp);
    expect(await this.#inWeb(`nc -w 5 ${virtualIp} 8080 -e true && echo connected`)).toBe("connected\n");
    await this.#hasAllFiles();
  }

  /** An idle node writes nothing to its cache. */
  async keepWriting(forMs: number): Promise<void> {
    const changedMs = () => statSync(join(this.edge.node.dataDirectory, "offline")).mtimeMs;
    const before = changedMs();
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await Bun.sleep(5_000)) {
      await eventually("a write", () => this.#write());
    }
    if (forMs > 0) expect(changedMs()).toBe(before);
  }

  async catchesUp({ restarts }: { readonly restarts: number }): Promise<void> {
    for (const name of ["web", "db-0"]) {
      await eventually(`the status of ${name}`, async () => {
        const { status } = JSON.parse(await this.server.node.must(["get", "pod", name, "-o", "json"])) as Pod;
        expect(status!.containerStatuses).toMatchObject([{ restartCount: restarts, ready: true }]);
        return true;
      });
    }
    await eventually("the pod of m1", async () => (await this.#inWeb("hostname")) === "far\n");
    await eventually("the files", () => this.#hasAllFiles().then(() => true));
    for (const name of ["web", "db"]) expect(this.startsOf(name)).toEqual(Array(restarts + 1).fill("m2"));
    expect((await this.edge.status()).node!.agent!.offline).toBeUndefined();
    console.log(`all ${this.#acknowledged.length} acknowledged files are there`);
  }

  offline() {
    const { dataDirectory } = this.edge.node;
    return eventually("working alone", async () => (await callAdminSocket({ dataDirectory }, "status")).agent.offline);
  }

  async statusOf(pod: string): Promise<string | undefined> {
    return (await this.offline()).pods.find(({ name }) => name === `default/${pod}`)?.status;
  }

  startsOf(name: string): readonly string[] {
    return readFileSync(join(this.shared, name), "utf8").trim().split("\n");
  }

  filesIn(directory: string): readonly string[] {
    const path = join(this.edge.node.dataDirectory, directory);
    return existsSync(path) ? readdirSync(path) : [];
  }

  /** The request exercises the Ingress and its certificate, DNS, and a policy. */
  async #write(seconds?: number): Promise<true> {
    const name = `file-${this.#acknowledged.length}`;
    expect(await this.#inDb(`echo ${name} > /data/${name} && echo done`, seconds)).toBe("done\n");
    this.#acknowledged.push(name);
    return true;
  }

  async #hasAllFiles(): Promise<void> {
    expect((await this.#inDb("cat /data/*")).split("\n")).toEqual(expect.arrayContaining(this.#acknowledged));
  }

  #inDb(command: string, seconds?: number): Promise<string> {
    return this.#inWeb(post("db-0.db:8080", command), seconds);
  }

  #inWeb(command: string, seconds?: number): Promise<string> {
    return this.#curl("https://shop.test", command, seconds);
  }

  #curl(origin: string, command: string, seconds = 20): Promise<string> {
    const tls = ["--cacert", join(this.shared, "ca.crt"), "--resolve", `shop.test:443:${this.edge.address}`];
    const options = ["-fsS", "--noproxy", "*", "--max-time", String(seconds), "--data-raw", command];
    return mustRun(this.edge.machine.inside(["curl", ...tls, ...options, `${origin}/cgi-bin/run`]));
  }
}

const post = (host: string, command: string): string => `wget -qO- --post-data '${command}' http://${host}/cgi-bin/run`;
