/** Tests a neighboring host that routes through a node, and Docker running alongside kubun. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { skipReason } from "../e2e/harness.ts";
import { busyboxTar } from "../e2e/images.ts";
import { run } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { overlayHostConfig, waitForHealthyHost, waitMs } from "./expectations.ts";
import { Host } from "./host.ts";
import { startDocker } from "./programs.ts";

/** Starts Docker and a container, and publishes its port 80 as 8088. Returns the container's PID. */
async function startContainer(host: Host): Promise<string> {
  await startDocker(host);
  const archive = join(testDirectory(), "busybox.tar");
  writeFileSync(archive, await busyboxTar({ "www/index.html": "container\n" }));
  await host.sh(`docker import ${archive} busybox`);
  await host.sh("docker run --detach --init --name web --publish 8088:80 busybox httpd -f -h /www");
  return (await host.sh("docker inspect --format '{{.State.Pid}}' web")).trim();
}

describe.skipIf(cannotRun(skipReason))("a node is not an open router, and Docker works", () => {
  test.each(["kubun", "Docker"])("if %s starts first", async (first) => {
    await using _settings = await overlayHostConfig();
    await using outside = Bun.serve({ port: 0, fetch: () => new Response("outside\n") });
    const outsideUrl = `http://${gatewayAddress}:${outside.port}/`;
    using segment = new NetworkSegment(2);
    const machine = segment.machines[0]!;
    const neighbour = segment.machines[1]!;
    using second = new NetworkSegment(1, { site: { router: machine, name: "private", network: 80 } });
    const hidden = second.machines[0]!;
    await using _server = hidden.run(() => Bun.serve({ port: 80, fetch: () => new Response("private\n") }));
    await using host = new Host(machine);
    await host.sh("echo 0 > /proc/sys/net/ipv4/ip_forward");

    let container = first === "Docker" ? await startContainer(host) : undefined;
    await host.node.start();
    container ??= await startContainer(host);
    await eventually("the deployment", () => host.deploy().then(() => true), waitMs);
    await eventually("the application", () => host.tryApplication(outsideUrl).then(() => true), waitMs);
    expect(await host.sh(`nsenter --net --target ${container} curl -sf --noproxy '*' -m 5 ${outsideUrl}`)).toBe(
      "outside\n",
    );

    const fromNeighbour = async (...command: readonly string[]) => (await run(neighbour.inside(command))).stdout;
    const get = (target: string) => fromNeighbour("curl", "-s", "--noproxy", "*", "-m", "2", `http://${target}/`);
    await fromNeighbour("ip", "route", "replace", "default", "via", host.address);
    const pod = await host.node.must(["get", "pod/web", "-o", "jsonpath={.status.podIP}"]);
    const service = await host.node.must(["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
    const reached = async () => {
      const targets = [`${host.address}:8088`, `${host.address}:30080`, `${pod}:8080`, service, hidden.address];
      const dns = run(neighbour.inside(["timeout", "2", "bash", "-c", ": </dev/tcp/10.43.0.10/53"]));
      const answers = await Promise.all(targets.map(get));
      return [...answers.map((each) => each.trim()), (await dns).code === 0 ? "dns" : ""];
    };
    expect(await host.sh(`curl -s --noproxy '*' http://${hidden.address}/`)).toBe("private\n");
    expect(await reached()).toEqual(["container", "hello", "", "", "", ""]);
    await waitForHealthyHost(host);

    await host.node.stop();
    expect(await reached()).toEqual(["container", "hello", "", "", "", ""]);
    host.flags.push("--allow-routing-from", `${neighbour.address}/32`);
    await host.node.start();
    await eventually("the route to the pod", async () => (await get(`${pod}:8080`)) === "hello\n");
    expect(await reached()).toEqual(["container", "hello", "hello", "hello", "", "dns"]);
    await host.sh("docker rm --force web");
  });
});
