/** The ports of a Compose file follow the host's firewall, and keep their clients' addresses. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { joinHostPort } from "#lib/base/index.ts";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { skipReason } from "../e2e/harness.ts";
import { busyboxImage, importBusybox } from "../e2e/images.ts";
import { descendants } from "../e2e/node-inspection.ts";
import { run } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noIpv6 } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import {
  overlayHostConfig,
  suggestedCommandIn,
  waitForHealthyHost,
  waitForHostProblem,
  waitMs,
} from "./expectations.ts";
import { Host } from "./host.ts";
import { startFirewalld } from "./programs.ts";

/** Answers with the client's address. */
const script = `mkdir -p /tmp/cgi-bin; printf '#!/bin/sh\\necho; echo $$REMOTE_ADDR' > /tmp/cgi-bin/who
  chmod +x /tmp/cgi-bin/who; exec httpd -f -p 0.0.0.0:80 -h /tmp`;
const serviceWith = (ports: string[], more = {}) => ({
  image: busyboxImage,
  command: ["sh", "-c", script],
  healthcheck: { test: "wget -qO- 127.0.0.1/cgi-bin/who" },
  stop_grace_period: "0s",
  ports,
  ...more,
});

async function up(host: Host, services: object): Promise<string> {
  const file = join(testDirectory(), "compose.yaml");
  await Bun.write(file, JSON.stringify({ name: "shop", services }));
  const { code, stderr } = await host.agent("compose", "-f", file, "up", "--wait");
  expect(code, stderr).toBe(0);
  return stderr;
}

const curl = (address: string, port: number | string) => [
  ...["curl", "--silent", "--noproxy", "*", "--max-time", "1"],
  `http://${joinHostPort(address, Number(port))}/cgi-bin/who`,
];
const clientSeenAt = async (host: Host, port: number | string) => (await run(curl(host.address, port))).stdout.trim();
const untilSeen = (host: Host, port: number | string, client: string) =>
  eventually(`port ${port} to answer "${client}"`, async () => (await clientSeenAt(host, port)) === client, 30_000);

interface Firewall {
  readonly enable: string | ((host: Host) => Promise<void>);
  /** Opens port 8081 to one network. */
  allowFrom(network: string): string;
}

const firewalls: Record<string, Firewall> = {
  ufw: { enable: "ufw --force enable", allowFrom: (network) => `ufw allow from ${network} to any port 8081` },
  firewalld: {
    enable: startFirewalld,
    allowFrom: (network) =>
      `firewall-cmd --add-rich-rule='rule family=ipv4 source address=${network} port port=8081 protocol=tcp accept'`,
  },
  "nftables, which filters only input": {
    enable: `nft -f - <<END
table inet filter {
  set friends { type ipv4_addr; flags interval; }
  chain services { tcp dport { 22, 7000-7100 } counter accept; ip saddr @friends tcp dport 8081 accept; }
  chain input {
    type filter hook input priority 0; policy drop;
    ct state vmap { established : accept, related : accept, invalid : drop }; iif lo accept; jump services;
    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept;
  }
}
END`,
    allowFrom: (network) => `nft add element inet filter friends { ${network} }`,
  },
  "iptables-legacy": {
    enable: `iptables-legacy -A INPUT -i lo -m comment --comment "not -j REJECT" -j ACCEPT
      iptables-legacy -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
      iptables-legacy -A INPUT -j REJECT; iptables-legacy -P FORWARD DROP`,
    allowFrom: (network) => `iptables-legacy -I INPUT -s ${network} -p tcp --dport 8081 -j ACCEPT`,
  },
};

/** The firewall admits only port 7000. */
async function startBehindFirewall(host: Host, ports: string[]): Promise<void> {
  await host.sh(firewalls["nftables, which filters only input"]!.enable as string);
  await host.node.start();
  await importBusybox(host.node);
  await up(host, { web: serviceWith(ports, { "x-kubun": { all_nodes: true } }) });
  await untilSeen(host, 7000, gatewayAddress);
}

/** Stands in for a reboot, which would stop the pod too and so hide an open port. */
async function whileKubeletIsPaused(host: Host, action: () => Promise<void>): Promise<void> {
  const { pid } = descendants(host.node.agent!.pid).find(({ command }) => /\bkubelet\b/.test(command))!;
  process.kill(pid, "SIGSTOP");
  try {
    await action();
  } finally {
    process.kill(pid, "SIGCONT");
  }
}

const deleteTables = (pattern: string) => `nft list tables | grep '${pattern}' | sed 's/^/delete /' | nft -f -`;
const loseCopies = deleteTables("kubun-in[-46]");

describe.skipIf(cannotRun(skipReason))("a published port", () => {
  test.each(Object.keys(firewalls))("stays closed behind %s, until the printed command opens it", async (name) => {
    const { enable, allowFrom } = firewalls[name]!;
    await using _settings = await overlayHostConfig();
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    await (typeof enable === "string" ? host.sh(enable) : enable(host));
    await host.node.start();
    await importBusybox(host.node);
    await eventually("the firewall", async () =>
      (await host.node.must(["get", "node", "-o", "yaml"])).includes("host-firewall"),
    );
    const printed = await up(host, { web: serviceWith(["8080:80", "8081:80", "80"]), low: serviceWith(["81:80"]) });
    const nodePort = await host.node.must([
      "get",
      "svc",
      "-n",
      "shop",
      "web-node-ports",
      "-o",
      "jsonpath={..nodePort}",
    ]);
    const ports = [8080, 81, nodePort, 8081];
    expect(await Promise.all(ports.map((port) => clientSeenAt(host, port)))).toEqual(["", "", "", ""]);
    expect((await run(host.machine.inside(curl("127.0.0.1", 8080)))).code).toBe(0);
    await waitForHealthyHost(host);

    const status = async () => (await host.agent("status")).stdout;
    for (const port of ports.slice(0, 3)) {
      const line = new RegExp(`On m1, .* port ${port}/tcp .*`).exec(printed)?.[0];
      expect(await status()).toContain(line!);
      await host.sh(suggestedCommandIn(line));
      await untilSeen(host, port, gatewayAddress);
      await eventually("status to drop the port", async () => !(await status()).includes(`port ${port}/tcp`));
    }
    await host.sh(allowFrom("192.168.99.0/24"));
    await host.node.stop();
    await host.node.start();
    expect([await clientSeenAt(host, 8081), await clientSeenAt(host, 8080)]).toEqual(["", gatewayAddress]);
    await host.sh(allowFrom("192.168.78.0/24"));
    await untilSeen(host, 8081, gatewayAddress);

    await host.node.stop();
    await host.sh(`${host.node.binary} reset --yes --delete-volumes --data-dir ${host.node.dataDirectory}`);
    expect(await host.sh("nft list ruleset 2>&1; iptables-legacy-save")).not.toContain("kubun-in");
  });

  test("is closed, and reported, while the firewall's rules cannot be applied to it", async () => {
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    await host.node.start();
    await importBusybox(host.node);
    expect(await up(host, { web: serviceWith(["8080:80"]) })).not.toContain("firewall");
    await untilSeen(host, 8080, gatewayAddress);
    const nft = Bun.which("nft")!;
    const copy = join(testDirectory(), "nft");
    await host.sh(`cp ${nft} ${copy}; mount --bind /bin/false ${nft}`);
    try {
      await host.sh(
        `${copy} 'add table ip f; add chain ip f in { type filter hook input priority 0; }; add rule ip f in tcp dport 9 drop'`,
      );
      await waitForHostProblem(host, /published ports are closed, because the rules of the table ip f/);
      expect(await clientSeenAt(host, 8080)).toBe("");
    } finally {
      await host.sh(`umount ${nft}`);
    }
    await untilSeen(host, 8080, gatewayAddress);
    await waitForHealthyHost(host);
  });

  test.each([
    ["nftables", deleteTables("kubun-services"), "nft list tables | grep kubun-services"],
    ["iptables", "iptables -t nat -F PREROUTING", "iptables -t nat -S PREROUTING | grep KUBUN-"],
  ])("is closed after a reboot until the firewall applies to it, with the %s proxy", async (mode, lose, check) => {
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    host.flags.push("--proxy-mode", mode);
    await startBehindFirewall(host, ["7000:80", "8080:80"]);

    await whileKubeletIsPaused(host, async () => {
      await host.sh(`${loseCopies}; ${lose}`);
      await eventually("the Service rules", () => host.sh(check), 60_000);
      expect(await clientSeenAt(host, 8080)).toBe("");
    });
    await eventually("an answer", () => clientSeenAt(host, 7000));
    expect(await clientSeenAt(host, 8080)).toBe("");
  });

  test.skipIf(cannotRun(noIpv6))("follows the firewall over IPv6, also after a reboot", async () => {
    using segment = new NetworkSegment(1, { families: ["IPv6"] });
    await using host = new Host(segment.machines[0]!, ["--pod-cidr", "fd00:42::/56", "--bind", "::"]);
    await host.sh(firewalls["nftables, which filters only input"]!.enable as string);
    await host.node.start();
    await importBusybox(host.node);
    const command = ["sh", "-c", script.replace("0.0.0.0:", "")];
    await up(host, { web: serviceWith(["7000:80", "8080:80", "81:80"], { command }) });
    const answering = async () => {
      const ports = [7000, 8080, 81];
      const answers = await Promise.all(ports.map((port) => clientSeenAt(host, port)));
      return ports.filter((_, index) => answers[index]);
    };
    await eventually("an answer", () => clientSeenAt(host, 7000));
    expect(await answering()).toEqual([7000]);

    await whileKubeletIsPaused(host, async () => {
      await host.sh(`${loseCopies}; ${deleteTables("kubun-services")}`);
      await eventually("the Service rules", () => host.sh("nft list tables | grep kubun-services"), 60_000);
      expect(await clientSeenAt(host, 8080)).toBe("");
    });
    await eventually("an answer", () => clientSeenAt(host, 7000));
    expect(await answering()).toEqual([7000]);
    await host.sh("nft add rule inet filter services tcp dport '{ 81, 8080 }' accept");
    await eventually("all ports to answer", async () => (await answering()).length === 3, 30_000);
  });

  test("of a pod is closed after a reboot while the firewall's rules are being copied", async () => {
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    await startBehindFirewall(host, ["7000:80", "81:80"]);
    await host.node.stop();
    await host.sh(loseCopies);
    expect(await clientSeenAt(host, 81)).toBe(gatewayAddress);

    const nft = Bun.which("nft")!;
    const directory = testDirectory();
    const blocked = `#!/bin/sh\ntouch ${directory}/called; flock ${directory} true; exec ${directory}/nft "$@"`;
    await Bun.write(join(directory, "blocked"), blocked);
    await host.sh(`cp ${nft} ${directory}; chmod +x ${directory}/blocked; mount --bind ${directory}/blocked ${nft}`);
    const lock = Bun.spawn(["flock", directory, "sh", "-c", "echo locked; cat"], { stdin: "pipe" });
    try {
      await lock.stdout.getReader().read();
      await host.node.start();
      await eventually("the copy to begin", () => Bun.file(join(directory, "called")).exists());
      expect(await clientSeenAt(host, 81)).toBe("");
    } finally {
      await lock.stdin.end();
      await host.sh(`umount --lazy ${nft}`);
    }
    await untilSeen(host, 7000, gatewayAddress);
    expect(await clientSeenAt(host, 81)).toBe("");
  });

  test("answers only on its node, where it stays, unless all nodes are asked for", async () => {
    using segment = new NetworkSegment(2);
    await using first = new Host(segment.machines[0]!);
    await using second = new Host(segment.machines[1]!);
    await first.node.start();
    await second.node.join(first.address, (await first.agent("token", "create", "--role", "worker")).stdout.trim());
    await importBusybox(first.node);
    await eventually(
      "both nodes",
      async () => (await first.status()).cluster?.nodes.filter(({ ready }) => ready).length === 2,
      waitMs,
    );
    const places: (string | undefined)[] = [];
    for (const VERSION of ["1", "2", "3"]) {
      const printed = await up(first, { web: serviceWith(["8080:80"], { environment: { VERSION } }) });
      places.push(/web publishes port 8080 on (.*)/.exec(printed)?.[1]);
    }
    expect(places).toEqual([places[0], places[0], places[0]]);
    const [own, other] = places[0] === "m1" ? [first, second] : [second, first];
    await untilSeen(own, 8080, gatewayAddress);
    await untilSeen(other, 8080, "");
    await up(first, { web: serviceWith(["8080:80"], { "x-kubun": { all_nodes: true } }) });
    for (const host of [own, other]) await eventually("an answer", () => clientSeenAt(host, 8080));
  });
});
