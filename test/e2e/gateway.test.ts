/** Tests external requests to a pod through a Gateway. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { request as httpRequest } from "node:http";
import { connect } from "node:tls";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { buildAgentImage } from "./images.ts";

/** `fetch` cannot override the Host header. */
async function statusOf(host: string, path: string, port = 80, address = "127.0.0.1"): Promise<number | undefined> {
  return new Promise((resolve) => {
    const options = { host: address, port, path, headers: { host }, agent: false as const };
    const sent = httpRequest(options, (response) => {
      response.resume();
      response.on("end", () => resolve(response.statusCode));
    });
    sent.on("error", () => resolve(undefined));
    sent.end();
  });
}

describe.skipIf(cannotRun(skipReason))("Gateway", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await buildAgentImage(cluster);
    await cluster.must(["apply", "-f", "examples/web.yaml"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test("a Gateway gets an address, and its routes forward to the pods", async () => {
    await cluster.must(["apply", "-f", "examples/gateway.yaml"]);
    await cluster.must(["wait", "gateway/public", "--for=condition=Programmed", "--timeout=30s"]);
    const address = ["get", "gateway", "public", "-o", "jsonpath={.status.addresses[0].value}"];
    expect(await cluster.must(address)).toMatch(/^\d+\.\d+\.\d+\.\d+$/);
    await eventually("an answer", async () => (await statusOf("shop.example.com", "/")) === 200 || undefined);
    expect(await statusOf("other.example.com", "/")).toBe(404);
  });

  test("an additional port is open only while a listener uses it", async () => {
    const listeners = (ports: readonly number[]) =>
      JSON.stringify({ spec: { listeners: ports.map((port) => ({ name: `p${port}`, port, protocol: "HTTP" })) } });
    const patch = (ports: readonly number[]) =>
      cluster.must(["patch", "gateway", "public", "--type=merge", "-p", listeners(ports)]);
    await patch([80, 8089]);
    await eventually("an answer", async () => (await statusOf("shop.example.com", "/", 8089)) === 200 || undefined);
    await patch([80]);
    await eventually(
      "no answer",
      async () => (await statusOf("shop.example.com", "/", 8089)) === undefined || undefined,
    );
    expect(await statusOf("shop.example.com", "/")).toBe(200);
  });

  test("a route returns 503 while an Envoy SecurityPolicy targets it, and status says why", async () => {
    const apply = (object: object) => cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify(object) });
    const { group, kind, plural } = thirdPartyKeys.routePolicies[0];
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    await apply({
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: `${plural}.${group}` },
      spec: {
        group,
        scope: "Namespaced",
        names: { kind, plural },
        versions: [{ name: "v1alpha1", served: true, storage: true, schema }],
      },
    });
    await cluster.must(["wait", `crd/${plural}.${group}`, "--for=condition=Established"]);
    const spec = { targetRefs: [{ kind: "HTTPRoute", name: "shop" }], authorization: { defaultAction: "Deny" } };
    await apply({ apiVersion: `${group}/v1alpha1`, kind, metadata: { name: "deny" }, spec });
    await eventually("503", async () => (await statusOf("shop.example.com", "/")) === 503);
    await eventually(
      "the problem",
      async () => (await cluster.cli(["status"])).stdout.includes("SecurityPolicy default/deny"),
      120_000,
      500,
    );
    await cluster.must(["delete", plural, "deny"]);
    await eventually("an answer", async () => (await statusOf("shop.example.com", "/")) === 200);
  });

  test("an unserved route reports the reason", async () => {
    const spec = { parentRefs: [{ name: "public", sectionName: "none" }] };
    const route = { apiVersion: "gateway.networking.k8s.io/v1", kind: "HTTPRoute", metadata: { name: "lost" }, spec };
    await cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify(route) });
    const reason = "jsonpath={.status.parents[0].conditions[?(@.type=='Accepted')].reason}";
    const found = await eventually("a reason", async () => {
      return (await cluster.must(["get", "httproute", "lost", "-o", reason])) || undefined;
    });
    expect(found).toBe("NoMatchingParent");
    const events = [
      "get",
      "events",
      "--field-selector",
      "involvedObject.name=lost",
      "-o",
      "jsonpath={.items[*].reason}",
    ];
    expect(await eventually("an Event", async () => (await cluster.must(events)) || undefined)).toBe(
      "NoMatchingParent",
    );
  });

  test("an HTTPS listener without a certificate gets a cluster-issued certificate", async () => {
    await cluster.must(["annotate", "ingressclass", "kubun", "kubun.dev/ca-domains=example.com"]);
    const patch = { spec: { listeners: [{ name: "https", port: 443, protocol: "HTTPS" }] } };
    await cluster.must(["patch", "gateway", "public", "--type=merge", "-p", JSON.stringify(patch)]);
    const secret = ["get", "secret", "-n", "kube-system", "kubun-ingress-ca", "--ignore-not-found"];
    const ca = await eventually("the authority", async () => {
      return atob(await cluster.must([...secret, "-o", "jsonpath={.data.tls\\.crt}"])) || undefined;
    });
    const isTrusted = () =>
      new Promise<boolean>((resolve) => {
        const socket = connect({ host: "127.0.0.1", port: 443, servername: "shop.example.com", ca }, () => {
          resolve(socket.authorized);
          socket.destroy();
        });
        socket.on("error", () => resolve(false));
      });
    await eventually("a trusted certificate", isTrusted);
  });
});

describe.skipIf(cannotRun(skipReason))("Gateways with dedicated addresses", () => {
  test("two Gateways serve the same host and port to clients on the node network", async () => {
    using segment = new NetworkSegment(2);
    const [first, second] = segment.machines.map(({ name, inside }) => {
      return new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside });
    }) as [Cluster, Cluster];
    try {
      await first.start();
      const { stdout: token } = await first.cli(["token", "create"]);
      await second.join(segment.machines[0]!.address, token.trim());
      for (const node of [first, second]) {
        const built = await node.cli(["image", "build-self", "--data-dir", node.dataDirectory]);
        expect(built.code).toBe(0);
      }
      const pool = { apiVersion: "kubun.dev/v1alpha1", kind: "AddressPool", metadata: { name: "home" } };
      const spec = { addresses: ["192.168.78.200-192.168.78.201"] };
      await first.must(["apply", "-f", "-"], { stdin: JSON.stringify({ ...pool, spec }) });
      await first.must(["create", "namespace", "other"]);
      await first.must(["apply", "-f", "examples/web.yaml", "-f", "examples/gateway.yaml"]);
      await first.must(["apply", "-n", "other", "-f", "examples/gateway.yaml"]);
      await first.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
      const addressOf = (namespace: string) =>
        eventually("an address", async () => {
          const path = "jsonpath={.status.addresses[0].value}";
          return (await first.must(["get", "gateway", "public", "-n", namespace, "-o", path])) || undefined;
        });
      const own = await addressOf("default");
      const other = await addressOf("other");
      expect([own, other].toSorted()).toEqual(["192.168.78.200", "192.168.78.201"]);
      const ask = (address: string) => statusOf("shop.example.com", "/", 80, address);
      await eventually("an answer", async () => (await ask(own)) === 200 || undefined);
      // A host has one owner in the whole cluster, whichever Gateway serves it.
      expect(await ask(other)).not.toBe(500);
      await first.must([
        "patch",
        "hostclaim",
        "shop.example.com",
        "--type=merge",
        "-p",
        '{"spec":{"sharedWith":["other"]}}',
      ]);
      // The other namespace has no Service `web`.
      await eventually("the answer of the other Gateway", async () => (await ask(other)) === 500 || undefined);
    } finally {
      await second[Symbol.asyncDispose]();
      await first[Symbol.asyncDispose]();
    }
  });
});
