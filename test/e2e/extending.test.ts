/** Extends the API with a pod behind a Service, both as a webhook and as an extension API server. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { createCa, issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { bunImage, importBun } from "./images.ts";

const nowMs = Date.now();

const clusters = [
  ["in a cluster that is bound to loopback", 1],
  ["from every server of a cluster", 2],
] as const;

describe.skipIf(cannotRun(skipReason)).each(clusters)("a pod extends the API %s", (_, count) => {
  let segment: NetworkSegment | undefined;
  const servers: Cluster[] = [];
  /** The first node. */
  let cluster: Cluster;
  let ca: KeyPair;

  beforeAll(async () => {
    if (count > 1) segment = new NetworkSegment(count);
    const machines = segment?.machines ?? [];
    for (const { name, inside } of machines) {
      servers.push(new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside }));
    }
    if (servers.length === 0) servers.push(new Cluster());
    cluster = servers[0]!;
    await cluster.start();
    for (const server of servers.slice(1)) {
      const { stdout: token } = await cluster.cli(["token", "create"]);
      await server.join(machines[0]!.address, token.trim());
    }
    for (const server of servers) {
      await importBun(server);
    }
    ca = await createCa({ commonName: "extension", nowMs, validDays: 2 });
    await apply(...(await extension()));
    await cluster.must(["wait", "pod/extension", "--for=condition=Ready", "--timeout=60s"]);
  });

  afterAll(async () => {
    for (const server of servers) await server[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  const apply = (...objects: readonly object[]) =>
    cluster.must(["apply", "-f", "-"], { stdin: objects.map((each) => JSON.stringify(each)).join("\n---\n") });

  /** The script is in a ConfigMap. */
  async function extension(): Promise<readonly object[]> {
    const names = { commonName: "extension", dnsNames: ["extension.default.svc"] };
    const own = await issueCertificate(ca, { ...names, usages: ["server"], nowMs, validDays: 2 });
    const path = "jsonpath={.data.requestheader-client-ca-file}";
    const clientCa = await eventually("the authority of the front proxy is published", () =>
      cluster.must(["get", "configmap", "-n", "kube-system", "extension-apiserver-authentication", "-o", path]),
    );
    const settings = { port: 8443, cert: own.certificate, key: own.key, clientCa };
    const script = readFileSync("test/extension/server.ts", "utf8");
    const container = {
      name: "server",
      image: bunImage,
      command: ["/bun", "/scripts/server.ts"],
      env: [{ name: "EXTENSION", value: JSON.stringify(settings) }],
      readinessProbe: { tcpSocket: { port: 8443 }, periodSeconds: 1 },
      volumeMounts: [{ name: "scripts", mountPath: "/scripts" }],
    };
    return [
      { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "scripts" }, data: { "server.ts": script } },
      {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: "extension", labels: { app: "extension" } },
        spec: { containers: [container], volumes: [{ name: "scripts", configMap: { name: "scripts" } }] },
      },
      {
        apiVersion: "v1",
        kind: "Service",
        metadata: { name: "extension" },
        spec: { selector: { app: "extension" }, ports: [{ port: 443, targetPort: 8443 }] },
      },
    ];
  }

  test("as a mutating and validating admission webhook", async () => {
    await apply({
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "MutatingWebhookConfiguration",
      metadata: { name: "extension" },
      webhooks: [
        {
          name: "extension.example.com",
          sideEffects: "None",
          admissionReviewVersions: ["v1"],
          clientConfig: {
            service: { namespace: "default", name: "extension", path: "/admission" },
            caBundle: btoa(ca.certificate),
          },
          rules: [{ operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources: ["configmaps"] }],
        },
      ],
    });
    for (const [index, server] of servers.entries()) {
      await eventually("this server knows the webhook", async () => {
        await server.must(["create", "configmap", `good-${index}`, "--from-literal=a=b"]);
        const seen = await server.must(["get", "configmap", `good-${index}`, "-o", "jsonpath={.metadata.labels.seen}"]);
        if (seen !== "yes") await server.must(["delete", "configmap", `good-${index}`]);
        return seen === "yes";
      });
      const refused = await server.kubectl(["create", "configmap", "bad", "--from-literal=forbidden=b"]);
      expect(refused.code).toBe(1);
      expect(refused.stderr).toContain(
        'admission webhook "extension.example.com" denied the request: it has what is forbidden',
      );
    }
    await cluster.must(["delete", "mutatingwebhookconfiguration", "extension"]);
  });

  test("as an aggregated API server", async () => {
    await apply({
      apiVersion: "apiregistration.k8s.io/v1",
      kind: "APIService",
      metadata: { name: "v1alpha1.wardle.example.com" },
      spec: {
        group: "wardle.example.com",
        version: "v1alpha1",
        groupPriorityMinimum: 2000,
        versionPriority: 200,
        service: { namespace: "default", name: "extension" },
        caBundle: btoa(ca.certificate),
      },
    });
    await cluster.must([
      "wait",
      "apiservice/v1alpha1.wardle.example.com",
      "--for=condition=Available",
      "--timeout=30s",
    ]);
    const flunder = { apiVersion: "wardle.example.com/v1alpha1", kind: "Flunder", metadata: { name: "one" } };
    await cluster.must(["create", "--validate=false", "-f", "-"], { stdin: JSON.stringify(flunder) });
    for (const server of servers) expect(await server.must(["get", "flunders"])).toContain("one");
    await cluster.must(["delete", "pod", "extension", "--grace-period=0", "--force"]);
    await cluster.must([
      "wait",
      "apiservice/v1alpha1.wardle.example.com",
      "--for=condition=Available=false",
      "--timeout=30s",
    ]);
    const gone = await cluster.kubectl(["get", "flunders"]);
    expect(gone.stderr).toContain("the server is currently unable to handle the request");
  });
});
