import { expect, test } from "bun:test";
import { cannotRun } from "../support/skip.ts";
import { skipReason } from "./harness.ts";
import { busyboxImage } from "./images.ts";
import { SystemdCluster, until, untilReady } from "./systemd-cluster.ts";
import { noSystemd } from "./systemd-machine.ts";

test.skipIf(cannotRun(skipReason, noSystemd))(
  "a waiting client is disconnected when its pod's machine returns from a power cut",
  async () => {
    await using cluster = new SystemdCluster(2);
    const client = cluster.machines[0]!;
    const server = cluster.machines[1]!;
    for (const machine of cluster.machines) await cluster.install(machine);
    const metadata = { name: "silent", labels: { app: "silent" } };
    const command = ["nc", "-ll", "-p", "6379", "-e", "sh", "-c", "touch /connected; sleep 1000"];
    const containers = [{ name: "silent", image: busyboxImage, command }];
    const spec = { nodeName: server.name, tolerations: [{ operator: "Exists" }], containers };
    await cluster.apply({ apiVersion: "v1", kind: "Pod", metadata, spec });
    await client.must("agent", "expose", "pod", "silent", "--port=6379");
    await untilReady(client, 1);

    const address = await client.must("agent", "get", "service", "silent", "-o", "jsonpath={.spec.clusterIP}");
    const curl = `until curl -sS --no-keepalive -m 60 http://${address}:6379/; [ $? != 7 ]; do sleep 0.2; done`;
    const exit = client.run("sh", "-c", curl);
    await until("the connection", () => client.must("agent", "exec", "silent", "--", "ls", "/connected"));
    await server.cutPower();
    await server.boot();
    expect((await exit).stderr).toContain("reset by peer");
  },
);
