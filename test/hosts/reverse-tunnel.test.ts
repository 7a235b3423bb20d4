/**
 * Tests nodes that can only open outbound TCP connections to the API: reverse tunnel traffic, and which nodes may vote.
 */
import { describe, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipReason } from "../e2e/harness.ts";
import { kubectlPath } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { waitForHealthyHost, waitForHostProblem, waitMs } from "./expectations.ts";
import { type Host, podOf } from "./host.ts";
import { testWithSites } from "./sites.ts";
import { expectWebhookOn } from "./webhook.ts";

const votersOf = async (host: Host) => (await host.status()).node?.replica?.voters.length;

async function must(host: Host, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await host.node.cli(words);
  if (code !== 0) throw new Error(`agent ${words.join(" ")}: ${stderr}${stdout}`);
  return stdout;
}

describe.skipIf(cannotRun(skipReason))("reverse tunnels", () => {
  testWithSites("carry streams, webhooks, images, backups and volumes without UDP, and nothing else", async (sites) => {
    const server = sites.host(sites.internet.machine());
    await server.node.start();
    for (const name of ["east", "west"]) {
      const site = await sites.internet.site(name);
      await site.sh(
        "nft add rule ip router through oifname eth0 tcp dport 6443 accept; nft add rule ip router through oifname eth0 drop",
      );
      await sites.join(sites.host(site.machines[0]!), server.address);
    }
    await sites.deploy();
    await sites.expectControl();
    await waitForHostProblem(server, /UDP/i);

    const kubectl = `${kubectlPath} --kubeconfig ${server.node.kubeconfig}`;
    const directory = testDirectory();
    // The reader consumes small chunks, so EOF arrives while much of the stream is still unread.
    await server.sh(`
      cd ${directory}; head -c 30000000 /dev/urandom > sent
      ${kubectl} exec -i east1 -- cat < sent | dd bs=64 status=none > back; cmp sent back`);
    server.serve(`${kubectl} port-forward pod/west1 18080:8080`);
    const forwarded = () => server.sh("curl --silent --noproxy '*' --max-time 5 http://127.0.0.1:18080/");
    expect(await eventually("the forwarded port", forwarded, waitMs)).toBe("west1\n");

    await expectWebhookOn(sites, "west1");

    writeFileSync(join(directory, "key"), "secret");
    const sum = await sites.kubectl("exec", "east1", "--", "md5sum", "/data/large");
    await must(
      server,
      "backup",
      "create",
      "--to",
      `node:west1:${directory}/backups`,
      "--password-file",
      join(directory, "key"),
    );
    await must(server, "backup", "verify");
    await sites.kubectl("delete", "pod", "east1");
    await must(server, "volume", "move", "east1", "--to", "west1");
    const mount = { volumeMounts: [{ name: "data", mountPath: "/data" }] };
    await sites.apply(
      podOf("reader", "md5sum /data/large; exec sleep 1000", mount, [
        { name: "data", persistentVolumeClaim: { claimName: "east1" } },
      ]),
    );
    expect(
      await eventually("the moved file", async () => (await sites.kubectl("logs", "reader")) || false, waitMs),
    ).toBe(sum);

    await sites.apply(
      { apiVersion: "v1", kind: "Service", metadata: { name: "router" }, spec: { ports: [{ port: 80 }] } },
      {
        apiVersion: "discovery.k8s.io/v1",
        kind: "EndpointSlice",
        metadata: { name: "router", labels: { "kubernetes.io/service-name": "router" } },
        addressType: "IPv4",
        ports: [{ name: "", port: 80 }],
        endpoints: [{ addresses: ["192.168.1.254"], nodeName: "east1" }],
      },
    );
    await expect(
      sites.kubectl("get", "-v=8", "--raw", "/api/v1/namespaces/default/services/router:80/proxy/"),
    ).rejects.toThrow("belongs neither to this node nor to its pods");
    const thief = sites.hosts[1]!;
    const asThief = (path: string) =>
      thief.sh(`
        cd ${thief.node.dataDirectory}/pki
        curl --silent --noproxy '*' --http1.1 --max-time 5 --cacert ca.crt --cert kubelet.crt --key kubelet.key \\
          -H 'Connection: Upgrade' -H 'Upgrade: kubun-tunnel/1' 'https://${server.address}:6443/kubun/v1/tunnel${path}'`);
    expect(await asThief("/nodes/west1?address=192.168.1.1&port=22")).toContain("only servers may name");
    expect(await asThief("/streams/1?node=west1")).toContain("not waiting for this stream");
  });

  testWithSites("distinguish a paused worker from a dead one", async (sites) => {
    const server = sites.host(sites.internet.machine());
    await server.node.start();
    const homes = [await sites.internet.site("paused"), await sites.internet.site("dead")];
    for (const { machines } of homes) await sites.join(sites.host(machines[0]!), server.address);
    const [, paused, dead] = sites.hosts as [Host, Host, Host];
    for (const host of [paused, dead])
      expect(await sites.pathsOf(host)).toMatchObject([{ direct: false, canPeer: false }]);
    const effectsOn = async (host: Host) => ((await sites.nodeOf(host)).spec?.taints ?? []).map(({ effect }) => effect);

    paused.node.agent!.kill("SIGSTOP");
    using _resume = { [Symbol.dispose]: () => paused.node.agent!.kill("SIGCONT") };
    await eventually("the silence", async () => (await effectsOn(paused)).includes("NoSchedule"), waitMs);
    homes[1]!.router.setConnected(false);
    await eventually("the loss", async () => (await effectsOn(dead)).includes("NoExecute"), waitMs);
    expect(await effectsOn(paused)).toEqual(["NoSchedule"]);
  });

  testWithSites(
    "make a node a voter only if servers can reach it, and support a worker that reaches only one server",
    async (sites) => {
      const cloud = await sites.internet.site("cloud");
      const office = await sites.internet.site("office");
      const home = await sites.internet.site("home", { network: 2 });
      await cloud.forward(cloud.machines[0]!);
      const first = sites.host(
        cloud.machines[0]!,
        "--node-external-ip",
        cloud.router.address,
        "--tls-san",
        "api.example.org",
      );
      const second = sites.host(sites.internet.machine());
      const third = sites.host(office.machines[0]!, "--role", "voter");
      await first.node.start();
      for (const host of [second, third]) await sites.join(host, cloud.router.address);
      await waitForHostProblem(first, /has --role voter but remains a worker.*cloud1, m4 cannot.*--node-external-ip/);
      expect(await votersOf(first)).toBe(1);
      expect(await Bun.file(join(third.node.dataDirectory, "pki", "ca.key")).exists()).toBe(false);

      await office.forward(third.machine, "tcp dport { 2380, 6443 }");
      await third.node.stop();
      third.flags.push("--node-external-ip", office.router.address);
      await third.node.join();
      await eventually("three voters", async () => (await votersOf(third)) === 3, waitMs);
      await eventually(
        "the common name",
        () => third.node.must(["--tls-server-name", "api.example.org", "get", "nodes"]),
        waitMs,
      );

      await home.sh(`nft add rule ip router through oifname eth0 ip daddr != ${second.address} drop`);
      await sites.join(sites.host(home.machines[0]!), second.address);
      await sites.deploy();
      for (const server of [first, second, third]) await sites.expectControl(server);
      await sites.expectApplication();
      await waitForHealthyHost(first);

      await Promise.all([first, second, third].map(({ node }) => node.stop()));
      await Promise.all([first.node.start(), third.node.join()]);
      await eventually(
        "a write of the two servers behind NAT",
        () => third.node.must(["create", "configmap", "after"]),
        waitMs,
      );
    },
  );
});
