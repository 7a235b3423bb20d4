/**
 * Istio's ambient mode exempts kubelet probes from its policies. It recognizes them by a source address that a NAT rule
 * on the node assigns. These tests install such a rule, and check that no client's request arrives from that address.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { ipFamilies, joinHostPort } from "#lib/base/index.ts";
import { NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { Cluster, skipReason } from "../harness.ts";
import { importBusybox } from "../images.ts";
import { fetchBodyText, apply, untilReady, webPod } from "./cni-host.ts";

const networks = {
  IPv4: { iptables: "iptables", gateway: "10.42.0.1", exempt: "169.254.7.127" },
  IPv6: { iptables: "ip6tables", gateway: "fd00:42::1", exempt: "fd16::7" },
};

const serveClientAddress = `mkdir -p /www/cgi-bin; cd /www
printf '#!/bin/sh\necho; echo $REMOTE_ADDR' > cgi-bin/index.cgi; chmod +x cgi-bin/index.cgi
exec httpd -f -p 8080`;

describe.skipIf(cannotRun(skipReason))("a service mesh that exempts the node's sockets", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster(["--pod-cidr", "10.42.0.0/16,fd00:42::/56"]);
    await cluster.start();
    await importBusybox(cluster);
    const pod = webPod("web");
    pod.spec.containers[0]!.command = ["sh", "-c", serveClientAddress];
    await apply(cluster, pod);
    await untilReady(cluster, "pod/web");
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("the kubelet can be found by its process name", () => {
    const { pid } = cluster.agent!;
    const read = (path: string) => readFileSync(`/proc/${path}`, "utf8").trim();
    const children = read(`${pid}/task/${pid}/children`).split(" ");
    const named = children.filter((child) => read(`${child}/comm`) === "kubelet");
    expect(named.map((child) => read(`${child}/cmdline`))).toEqual([expect.stringContaining("kubelet")]);
  });

  describe.each([...ipFamilies])("over %s", (family) => {
    const { iptables, gateway, exempt } = networks[family];
    const name = family.toLowerCase();
    let podIp: string;

    const sourceSeenAt = (address: string, port: number) =>
      eventually("the pod answers", async () => {
        const answer = await fetchBodyText(`http://${joinHostPort(address, port)}`, { host: `${name}.test` });
        return /^\[(?:::ffff:)?(.+)\]/.exec(answer)?.[1];
      });

    beforeAll(async () => {
      podIp = await cluster.must(["get", "pod/web", `-o=jsonpath={.status.podIPs[${ipFamilies.indexOf(family)}].ip}`]);
      const rule = `-t nat -I POSTROUTING -p tcp -d ${podIp} -m owner --socket-exists -j SNAT --to-source ${exempt}`;
      await mustRun([iptables, ...rule.split(" ")]);
      const spec = { selector: { app: "web" }, ipFamilies: [family], ports: [{ port: 8080 }] };
      await apply(cluster, { apiVersion: "v1", kind: "Service", metadata: { name }, spec });
      await cluster.must(["create", "ingress", name, `--rule=${name}.test/*=${name}:8080`]);
    });

    test("an Ingress request is not treated as a kubelet probe", async () => {
      expect(await sourceSeenAt("127.0.0.1", 80)).toBe(gateway);
    });

    test("the node's other connections stay exempt", async () => {
      expect(await sourceSeenAt(podIp, 8080)).toBe(exempt);
    });

    test("the rule is restored after other software removes it", async () => {
      using socket = new NftSocket(family);
      socket.commit(new NftBatch(family).deleteTable("kubun-ingress"));
      await eventually("the exemption ends", async () => (await sourceSeenAt("127.0.0.1", 80)) === gateway);
    });
  });
});
