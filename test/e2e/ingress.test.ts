/** Tests external requests to a pod through an Ingress. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { request as httpRequest } from "node:http";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type PeerCertificate } from "node:tls";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { testDirectory } from "../support/test-directory.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { buildAgentImage } from "./images.ts";

interface Answer {
  readonly status: number;
  readonly body: string;
  readonly location: string | undefined;
}

/** `fetch` cannot override the Host header. */
async function get(host: string, path: string, accept = "*/*"): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port: 80, path, headers: { host, accept }, agent: false as const };
    const sent = httpRequest(options, (response) => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (text: string) => (body += text));
      response.on("error", reject);
      response.on("end", () => resolve({ status: response.statusCode!, body, location: response.headers.location }));
    });
    sent.on("error", reject);
    sent.end();
  });
}

async function certificateFor(servername: string): Promise<PeerCertificate> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port: 443, servername, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate());
      socket.destroy();
    });
    socket.on("error", reject);
  });
}

describe.skipIf(cannotRun(skipReason))("Ingress", () => {
  let cluster: Cluster;
  let accessLog: string;

  beforeAll(async () => {
    accessLog = join(testDirectory(), "access.log");
    cluster = new Cluster(["--access-log-path", accessLog]);
    await cluster.start();
    await buildAgentImage(cluster);
    await cluster.must(["apply", "-f", "examples/web.yaml"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test("an Ingress without a class gets an address, and its host routes to the pods", async () => {
    await cluster.must(["create", "ingress", "web", "--rule=shop.test/=web:80"]);
    await cluster.must(["wait", "ingress/web", "--for=jsonpath={.status.loadBalancer.ingress}", "--timeout=30s"]);
    const answer = await eventually("an answer", () => get("shop.test", "/").catch(() => undefined));
    expect(answer.status).toBe(200);
    expect(JSON.parse(answer.body)).toMatchObject({ message: "hello from kubun" });
  });

  test("a request for an unknown host or path gets a page that names both", async () => {
    const unknownPath = await get("shop.test", "/other?x=1", "text/html");
    expect([unknownPath.status, unknownPath.body.includes("shop.test/other")]).toEqual([404, true]);
    const unknownHost = await get("<b>.test", "/").catch(() => undefined);
    expect(unknownHost?.status).toBe(400);
    expect((await get("none.test", "/")).body).toContain("no rule for the host none.test (path /)");
  });

  test("requests are in the access log and in the metrics of the node", async () => {
    const served = '"status":200';
    const lines = () => (existsSync(accessLog) ? readFileSync(accessLog, "utf8").split("\n").slice(0, -1) : []);
    const line = await eventually("a line", async () => lines().find((each) => each.includes(served)));
    expect(JSON.parse(line)).toMatchObject({ host: "shop.test", path: "/", route: "Ingress default/web" });
    const node = await cluster.must(["get", "nodes", "-o", "jsonpath={.items[0].metadata.name}"]);
    const metrics = await cluster.must(["get", "--raw", `/api/v1/nodes/${node}/proxy/metrics`]);
    expect(metrics).toContain('kubun_ingress_requests_total{kind="Ingress",namespace="default",name="web",code="200"}');
  });

  test("a host belongs to the namespace that claimed it first", async () => {
    await cluster.must(["create", "namespace", "rival"]);
    await cluster.must(["create", "ingress", "taker", "-n", "rival", "--rule=shop.test/all*=web:80"]);
    const events = ["get", "events", "-n", "rival", "-o", "jsonpath={.items[*].message}"];
    const message = await eventually("an Event", async () => (await cluster.must(events)) || undefined);
    expect(message).toContain("the host shop.test belongs to the namespace default");
    expect((await get("shop.test", "/")).status).toBe(200);
    expect((await get("shop.test", "/all")).status).toBe(404);
  });

  test("a host without a certificate gets a cluster-issued certificate", async () => {
    const name = await eventually("a certificate", async () => {
      const { subject } = await certificateFor("shop.test");
      return subject.CN === "shop.test" ? subject.CN : undefined;
    });
    expect(name).toBe("shop.test");
    const events = [
      "get",
      "events",
      "--field-selector",
      "reason=CertificateIssued",
      "-o",
      "jsonpath={.items[*].message}",
    ];
    expect(await cluster.must(events)).toContain("the cluster signed a certificate for shop.test");
  });

  test("a TLS Secret's certificate is served as soon as it is created or updated", async () => {
    await cluster.must(["create", "ingress", "safe", "--rule=safe.test/*=web:80,tls=safe-tls"]);
    await eventually("a redirect", async () => (await get("safe.test", "/a?b")).status === 308);
    expect((await get("safe.test", "/a?b")).location).toBe("https://safe.test/a?b");
    const directory = testDirectory();
    const nowMs = Date.now();
    const authority = await createCa({ commonName: "test", nowMs, validDays: 2 });
    for (const commonName of ["first", "second"]) {
      const dnsNames = ["safe.test"];
      const pair = await issueCertificate(authority, { commonName, dnsNames, usages: ["server"], nowMs, validDays: 1 });
      const cert = join(directory, "tls.crt");
      const key = join(directory, "tls.key");
      writeFileSync(cert, pair.certificate);
      writeFileSync(key, pair.key);
      const secret = ["create", "secret", "tls", "safe-tls", `--cert=${cert}`, `--key=${key}`];
      const yaml = await cluster.must([...secret, "--dry-run=client", "-o", "yaml"]);
      writeFileSync(join(directory, "secret.yaml"), yaml);
      await cluster.must(["apply", "-f", join(directory, "secret.yaml")]);
      await eventually(`the ${commonName} certificate`, async () => {
        return (await certificateFor("safe.test")).subject.CN === commonName;
      });
    }
    expect((await certificateFor("other.test")).subject.CN).toContain("no certificate");
  });

  test("no request fails while all pods are replaced", async () => {
    let isOver = false;
    const statuses = new Map<string, number>();
    const asking = Promise.all(
      Array.from({ length: 4 }, async () => {
        while (!isOver) {
          const answer = await get("shop.test", "/").catch((error: Error) => ({ status: error.message }));
          statuses.set(String(answer.status), (statuses.get(String(answer.status)) ?? 0) + 1);
        }
      }),
    );
    await cluster.must(["rollout", "restart", "deployment/web"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
    isOver = true;
    await asking;
    expect([...statuses.keys()]).toEqual(["200"]);
  });
});
