/** Hosts with different DNS setups. A dnsmasq at the gateway stands in for the internet. */
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { gatewayAddress } from "#lab/chaos/segment.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { RemoteNameServers } from "#node/dns/upstream.ts";
import { encodeQuery, recordTypes } from "#node/dns/wire.ts";
import { cachedTool, debianArchitecture } from "#scripts/tools.ts";
import { busyboxImage } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import type { Host } from "./host.ts";

const dnsmasq = "/usr/sbin/dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts";
const sharedAddress = "192.168.78.200";

/** Starts a server that resolves every name under example.com to `address`. */
const serveAtGateway = (host: Host, port: number, address: string) =>
  host.serve(
    `nsenter --net=/proc/${process.pid}/ns/net ${dnsmasq} --port=${port} --local=/#/ --address=/example.com/${address}`,
  );

const apply = (host: Host, ...items: readonly object[]) =>
  host.node.must(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });

const podOf = (name: string, command: string, spec: object, container: object = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [{ name, image: busyboxImage, command: command.split(" "), ...container }],
    ...spec,
  },
});

/** The pod runs the host's dnsmasq, which Pi-hole is based on. It listens on 0.0.0.0:53. */
function piHole(name: string, flags: string, { hostNetwork = false, ports = [] as readonly object[] } = {}) {
  const directories = ["/usr", "/lib", "/lib64"].filter((path) => existsSync(path));
  const volumes = directories.map((path) => ({ name: path.slice(1), hostPath: { path } }));
  const volumeMounts = directories.map((mountPath) => ({ name: mountPath.slice(1), mountPath, readOnly: true }));
  return podOf(name, `${dnsmasq} --user=root --group=root ${flags}`, { hostNetwork, volumes }, { ports, volumeMounts });
}

const balancer = (name: string, protocols: readonly string[], annotations: object = {}, spec: object = {}) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name, annotations },
  spec: {
    type: "LoadBalancer",
    selector: { app: "balanced" },
    ports: protocols.map((protocol) => ({ name: protocol.toLowerCase(), protocol, port: 53 })),
    ...spec,
  },
});

const resolvesInPod = (host: Host, pod: string, name: string, address: string) =>
  eventually(`${name} at ${address} in ${pod}`, async () =>
    (await host.node.must(["exec", pod, "--", "nslookup", "-type=a", name])).includes(`Address: ${address}\n`),
  );

/** Queries from another machine on the network. */
async function resolvesAt(server: string, address: string, transports: readonly ("udp" | "tcp")[] = ["udp", "tcp"]) {
  const question = encodeQuery({ id: 1, name: "ads.example.com", type: recordTypes.A });
  for (const transport of transports) {
    await eventually(`${address} from ${server} over ${transport}`, async () => {
      const servers = new RemoteNameServers(createSystemWorld({ level: "error" }), [server]);
      const answer = await servers.query(question, transport).finally(() => servers.close());
      return answer.join(".").includes(`.0.4.${address}`);
    });
  }
}

const replaceResolvConf = (host: Host, text: string) =>
  host.sh(`echo '${text}' > /etc/resolv.new; mv /etc/resolv.new /etc/resolv.conf`);

let stopResolved: () => Promise<void>;
let stopZone: () => Promise<void>;

async function startResolved(host: Host): Promise<void> {
  const program = cachedTool("resolved")!;
  const libraries = resolve(program.split("/resolved/")[0], "resolved/usr/lib", debianArchitecture, "systemd");
  await host.sh(`
    grep -q ^systemd-resolve: /etc/passwd || echo systemd-resolve:x:64053:64053::/:/bin/false >> /etc/passwd
    mkdir -p /etc/systemd /run/systemd
    printf '[Resolve]\\nDNS=${gatewayAddress}\\nDomains=lan\\nLLMNR=no\\nMulticastDNS=no\\n' > /etc/systemd/resolved.conf
    ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf`);
  stopResolved = host.serve(`env LD_LIBRARY_PATH=${libraries} SYSTEMD_LOG_LEVEL=err ${program}`);
  await eventually("systemd-resolved", () => host.sh("grep 127.0.0.53 /etc/resolv.conf"));
}

async function adjustDns(host: Host): Promise<void> {
  stopZone = serveAtGateway(host, 5353, "192.0.2.2");
  const spec = {
    forward: [{ zone: "corp.example.com", servers: [`${gatewayAddress}:5353`] }],
    hosts: [{ name: "*.lan", addresses: ["192.0.2.3"] }],
    rewrites: [{ from: "auth.example.com", to: "web.default.svc.cluster.local" }],
  };
  const config = { apiVersion: "kubun.dev/v1alpha1", kind: "DNSConfig", metadata: { name: "default" }, spec };
  await resolvesInPod(host, "client", "auth.example.com", "192.0.2.1");
  await apply(host, config, podOf("default", "sleep 100000", { dnsPolicy: "Default" }));
  await resolvesInPod(host, "default", "db.corp.example.com", "192.0.2.2");
  expect(await host.inPod("wget -qO- http://auth.example.com http://m1")).toBe("hello\nhello\n");
}

async function runPiHoleInPods(host: Host): Promise<void> {
  const ports = ["TCP", "UDP"].map((protocol) => ({ protocol, containerPort: 53, hostPort: 53 }));
  await apply(
    host,
    piHole("ported", "--address=/#/192.0.2.4", { ports }),
    piHole("balanced", "--address=/#/192.0.2.5"),
  );
  await resolvesAt(host.address, "192.0.2.4");
  await resolvesInPod(host, "client", "beside-host-port.example.com", "192.0.2.1");
  await host.node.must(["delete", "pod", "ported"]);

  await apply(host, balancer("both", ["TCP", "UDP"]));
  await resolvesAt(host.address, "192.0.2.5");
  await resolvesInPod(host, "client", "beside-balancer.example.com", "192.0.2.1");
  await host.node.must(["delete", "service", "both"]);

  const pool = { apiVersion: "kubun.dev/v1alpha1", kind: "AddressPool", metadata: { name: "home" } };
  const at = { loadBalancerIP: sharedAddress };
  await apply(
    host,
    { ...pool, spec: { addresses: [sharedAddress] } },
    balancer("tcp", ["TCP"], { "metallb.universe.tf/allow-shared-ip": "dns" }, at),
    balancer("udp", ["UDP"], { "metallb.io/allow-shared-ip": "dns" }, at),
  );
  await resolvesAt(sharedAddress, "192.0.2.5");
  await host.node.must(["delete", "service", "tcp"]);
  await host.sh(`nsenter --net=/proc/${process.pid}/ns/net ip neighbour flush to ${sharedAddress}`);
  await resolvesAt(sharedAddress, "192.0.2.5", ["udp"]);
}

export const nameServerProfiles = {
  "systemd-resolved, a DNSConfig, and Pi-hole in a pod in each of its ways": {
    async before(host: Host) {
      serveAtGateway(host, 53, "192.0.2.1");
      await startResolved(host);
    },
    changes: [
      {
        async cause(host: Host) {
          await adjustDns(host);
          await runPiHoleInPods(host);
          await stopZone();
        },
        problem: /name servers of the zone "corp.example.com" \(\S+:5353\) do not answer/,
        remedy: async (host: Host) => serveAtGateway(host, 5353, "192.0.2.2"),
      },
      {
        // Pi-hole becomes the host's resolver, and forwards everything that it does not block to cluster DNS.
        async cause(host: Host) {
          await stopResolved();
          const flags = "--address=/ads.example.com/192.0.2.6 --server=10.43.0.10#10053";
          await apply(host, piHole("on-host", flags, { hostNetwork: true }));
          await replaceResolvConf(host, "nameserver 127.0.0.1");
          await resolvesAt(host.address, "192.0.2.6");
          await resolvesInPod(host, "client", "ads.example.com", "192.0.2.6");
          await expect(host.inPod("nslookup -type=a www.example.com")).rejects.toThrow();
        },
        problem: /in \/etc\/resolv.conf \(127.0.0.1\) forward queries back/,
        async remedy(host: Host) {
          await replaceResolvConf(host, `nameserver ${gatewayAddress}`);
          await resolvesInPod(host, "client", "www.example.com", "192.0.2.1");
          // The pod predates the change, and now queries the gateway directly, which has no forwarding zone.
          await resolvesInPod(host, "default", "db.corp.example.com", "192.0.2.1");
        },
      },
    ],
  },
};
