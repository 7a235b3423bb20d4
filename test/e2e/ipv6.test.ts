/** Tests dual-stack and IPv6-only clusters of two nodes. This process is a client on their network. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { canonicalIp, ipFamilyOf, ipFamilies, joinHostPort, splitHostPort, unmapIpv4 } from "#lib/base/index.ts";
import type { Node, Pod, Service } from "#api/types/core.v1.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { NftSocket, RouteSocket } from "#lib/netlink/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noIpv6 } from "../support/skip.ts";
import { agentPath, Cluster, kubectlPath, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const clusters = [
  { name: "dual stack", families: ["IPv4", "IPv6"], podCidr: "10.42.0.0/16,fd00:42::/56" },
  { name: "IPv6 only", families: ["IPv6"], podCidr: "fd00:42::/56" },
] as const;
const poolAddresses = { IPv4: "192.168.78.200", IPv6: "2001:db8:78::200" } as const;

describe.skipIf(cannotRun(skipReason, noIpv6)).each([...clusters])("$name", ({ families, podCidr }) => {
  let segment: NetworkSegment;
  let nodes: readonly Cluster[] = [];
  let first: Cluster;

  beforeAll(async () => {
    segment = new NetworkSegment(2, { families });
    nodes = segment.machines.map(
      ({ name, inside }, index) =>
        new Cluster(["--node-name", name, ...(index === 0 ? ["--pod-cidr", podCidr] : [])], {
          bind: "::",
          wrap: inside,
        }),
    );
    first = nodes[0]!;
    await first.start();
    const { stdout: token } = await first.cli(["token", "create"]);
    await nodes[1]!.join(`[${segment.machines[0]!.addresses.at(-1)}]:6443`, token.trim());
    await Promise.all(nodes.map(importBusybox));
    await apply(
      pod("client", "m1"),
      pod("web", "m2"),
      service("web", { type: "NodePort" }),
      service("all", { clusterIP: "None" }),
      ingress,
    );
    await first.must(["wait", "--for=condition=Ready", "pod/client", "pod/web", "--timeout=120s"], {
      timeoutMs: 130_000,
    });
  });

  afterAll(async () => {
    for (const node of nodes) await node[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  const apply = (...objects: readonly object[]) =>
    first.must(["apply", "-f", "-"], { stdin: objects.map((each) => JSON.stringify(each)).join("\n---\n") });
  const get = async <T>(name: string) => JSON.parse(await first.must(["get", name, "-o", "json"])) as T;
  const inClient = (command: string) => first.must(["exec", "client", "--", "sh", "-c", command]);
  /** The servers respond with the client's address. */
  const askFromPod = (host: string, port: number) =>
    eventually(`an answer of ${host}`, async () =>
      seenAddress(await inClient(`timeout 10 wget -qO- http://${joinHostPort(host, port)}/cgi-bin/who`)),
    );
  const askFromOutside = (host: string, port: number) =>
    eventually(`an answer of ${host}`, async () => {
      const options = { keepalive: false, signal: AbortSignal.timeout(10_000) };
      const response = await fetch(`http://${joinHostPort(host, port)}/cgi-bin/who`, options);
      return response.ok ? seenAddress(await response.text()) : undefined;
    });
  const ipsOf = async (name: string) => (await get<Pod>(`pod/${name}`)).status!.podIPs!.map(({ ip }) => ip);

  test("nodes, pods and Services have an address of each family, and all of them work", async () => {
    const [node, client, { spec }] = await Promise.all([
      get<Node>("node/m2"),
      ipsOf("client"),
      get<Service>("service/web"),
    ]);
    const internal = node.status!.addresses!.filter(({ type }) => type === "InternalIP").map(({ address }) => address);
    expect(internal).toEqual([...segment.machines[1]!.addresses]);
    expect(node.spec!.podCIDRs!.at(-1)).toBe("fd00:42:0:1::/64");
    expect([client.map(ipFamilyOf), spec.clusterIPs!.map(ipFamilyOf)]).toEqual([[...families], [...families]]);
    for (const [index, clusterIp] of spec.clusterIPs!.entries()) {
      expect(await askFromPod(clusterIp, 80)).toBe(client[index]!);
      for (const { addresses } of segment.machines) await askFromOutside(addresses[index]!, spec.ports![0]!.nodePort!);
      await askFromOutside(segment.machines[0]!.addresses[index]!, 80);
    }
    expect(await first.must(["exec", "web", "--", "cat", "/etc/hosts"])).toContain(
      `${(await ipsOf("web")).at(-1)}\tweb`,
    );
    await eventually("the API server", () => inClient("nc -w 10 $KUBERNETES_SERVICE_HOST 443 -e true"));
  });

  test("port-forward reaches a process that listens on ::1", async () => {
    await inClient("httpd -p '[::1]:8081' -h /tmp > /dev/null 2>&1");
    const command = [
      kubectlPath!,
      "--kubeconfig",
      first.kubeconfig,
      "port-forward",
      "--address=::",
      "client",
      "9000:8081",
    ];
    await using _forwarder = Bun.spawn([...segment.machines[0]!.inside(command)], { stdout: "ignore" });
    expect(await askFromOutside(segment.machines[0]!.addresses.at(-1)!, 9000)).toBe("::1");
  });

  test("DNS has AAAA and PTR records", async () => {
    const clusterIp = (await get<Service>("service/web")).spec.clusterIPs!.at(-1)!;
    const hasAnswer = (question: string, answer: string) =>
      eventually(`an answer to ${question}`, async () => (await inClient(`nslookup ${question}`)).includes(answer));
    await hasAnswer("-type=AAAA web.default.svc.cluster.local", clusterIp);
    await hasAnswer(clusterIp, "web.default.svc.cluster.local");
    await hasAnswer("-type=AAAA all.default.svc.cluster.local", (await ipsOf("web")).at(-1)!);
  });

  test("one node announces the LoadBalancer addresses, and they fail over to the other node", async () => {
    const addresses = families.map((family) => poolAddresses[family]);
    const pool = {
      apiVersion: "kubun.dev/v1alpha1",
      kind: "AddressPool",
      metadata: { name: "home" },
      spec: { addresses },
    };
    const excluded = "node.kubernetes.io/exclude-from-external-load-balancers";
    await first.must(["label", "node/m2", `${excluded}=`]);
    await apply(pool, service("outer", { type: "LoadBalancer", ports: [{ port: 81, targetPort: 8080 }] }));
    // The client's address is preserved only if the pod's node announces the Service address.
    const isDirect = async (address: string) => (await askFromOutside(address, 81)).endsWith("254");
    for (const address of addresses) await eventually("m1 announces", async () => !(await isDirect(address)));
    await first.must(["label", "node/m2", `${excluded}-`]);
    await first.must(["label", "node/m1", `${excluded}=`]);
    for (const address of addresses) await eventually("m2 announces", () => isDirect(address));
  });

  test("a NetworkPolicy applies to every IP family", async () => {
    const [client, web] = await Promise.all([ipsOf("client"), ipsOf("web")]);
    const allow = (from: object) => ({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "web" },
      spec: { podSelector: { matchLabels: { app: "web" } }, ingress: [{ from: [from] }] },
    });
    await apply(allow({ ipBlock: { cidr: "::/0", except: [`${client.at(-1)}/128`] } }));
    const countOpen = async () =>
      Number(await inClient(`(${web.map((ip) => `nc -w 1 ${ip} 8080 -e true && echo`).join("; ")}) | wc -l`));
    await eventually("no family is open", async () => (await countOpen()) === 0);
    await apply(allow({ podSelector: { matchLabels: { app: "client" } } }));
    await eventually("all families are open", async () => (await countOpen()) === web.length);
  });

  test("agent reset leaves no device, address, route or rule", async () => {
    const { inside } = segment.machines[1]!;
    await nodes[1]!.stop();
    expect(await run(inside([agentPath, "reset", "--yes", "--data-dir", nodes[1]!.dataDirectory]))).toMatchObject({
      code: 0,
    });
    segment.machines[1]!.run(() => {
      using route = new RouteSocket();
      expect(route.links().map(({ name }) => name)).toEqual(["lo", "eth0"]);
      for (const family of ipFamilies) {
        using rules = new NftSocket(family);
        expect(rules.tables()).toEqual([]);
        const locations = [
          ...route.addresses(family).map(({ address }) => address),
          ...route.routes(family).map(({ destination }) => destination),
        ];
        expect(locations.filter((location) => /^(10\.4|fd00:)/.test(location))).toEqual([]);
      }
    });
  });
});

const seenAddress = (answer: string): string => canonicalIp(unmapIpv4(splitHostPort(answer.trim()).host))!;

const serveClientAddress = `mkdir -p /tmp/cgi-bin; cd /tmp; echo ok > index.html
printf '%s\\n' '#!/bin/sh' 'printf "Content-Type: text/plain\\r\\n\\r\\n$REMOTE_ADDR"' > cgi-bin/who
chmod +x cgi-bin/who; exec httpd -f -p 8080`;

const pod = (name: string, nodeName: string) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    nodeName,
    // On a busy machine, a node may briefly be considered lost.
    tolerations: [{ operator: "Exists" }],
    containers: [
      {
        name,
        image: busyboxImage,
        command: ["sh", "-c", serveClientAddress],
        readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 10 },
      },
    ],
  },
});

const service = (name: string, spec: object) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name },
  spec: {
    ipFamilyPolicy: "PreferDualStack",
    selector: { app: "web" },
    ports: [{ port: 80, targetPort: 8080 }],
    ...spec,
  },
});

const ingress = {
  apiVersion: "networking.k8s.io/v1",
  kind: "Ingress",
  metadata: { name: "web" },
  spec: { ingressClassName: "kubun", defaultBackend: { service: { name: "web", port: { number: 80 } } } },
};
