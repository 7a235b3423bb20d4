/** A compromised kubelet sends malicious responses to the API server. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import type { Server } from "bun";
import { createKubeletConnector } from "#apiserver/index.ts";
import { issueCertificate } from "#lib/pki/index.ts";
import { issueTestCertificate, testPki } from "../integration/apiserver/certificates.ts";
import { mergePatch } from "../integration/apiserver/fixtures.ts";
import { type AttackedServer, attackerNamespace, startAttackedServer } from "./api-server.ts";

const core = `/api/v1/namespaces/${attackerNamespace}`;

describe("a stolen kubelet", () => {
  let api: AttackedServer;
  let kubelet: Server<undefined>;
  /** A server that only the API server can reach, such as another node's kubelet. */
  let target: Server<undefined>;
  let answer: () => Response;
  let reached = 0;

  beforeAll(async () => {
    const { ca } = await testPki();
    const client = await issueTestCertificate(ca, "kube-apiserver", []);
    const server = await issueCertificate(ca, {
      commonName: "system:node:n1",
      dnsNames: ["n1", "localhost"],
      ipAddresses: ["127.0.0.1"],
      usages: ["server"],
      nowMs: Date.now(),
      validDays: 1,
    });
    const tls = { key: server.key, cert: server.certificate };
    kubelet = Bun.serve({ port: 0, tls, fetch: () => answer() });
    const secret = () => {
      reached++;
      return new Response("secret");
    };
    target = Bun.serve({ port: 0, tls, fetch: secret });
    api = await startAttackedServer({
      kubelet: createKubeletConnector({ ca: ca.certificate, cert: client.certificate, key: client.key }),
    });
    const status = {
      addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
      daemonEndpoints: { kubeletEndpoint: { Port: kubelet.port } },
    };
    expect((await api.call("PATCH", "/api/v1/nodes/n1/status", { status }, mergePatch)).code).toBe(200);
    await api.call("POST", `${core}/pods/p/binding`, { target: { kind: "Node", name: "n1" } });
  });
  beforeEach(() => {
    reached = 0;
  });
  afterAll(async () => {
    console.log(api.tenant.report("a stolen kubelet"));
    await api[Symbol.asyncDispose]();
    for (const each of [kubelet, target]) await each.stop(true);
  });

  test.each([301, 302, 303, 307, 308])("cannot redirect the API server with status %d", async (status) => {
    answer = () => new Response(null, { status, headers: { location: `https://localhost:${target.port}/pods` } });
    for (const path of [`${core}/pods/p/log`, "/api/v1/nodes/n1/proxy/pods"]) {
      const { text } = await api.tenant.besides(() => api.call("GET", path));
      expect([path, reached, text]).toEqual([path, 0, expect.not.stringContaining("secret")]);
    }
  });

  test.each([
    ["an impossible code", { kind: "Status", code: 12_345 }],
    ["a code that means success", { kind: "Status", code: 200 }],
    ["a malformed message", { kind: "Status", message: { a: 1 }, code: "x" }],
  ])("causes only a 5xx response when it returns %s", async (_, body) => {
    answer = () => Response.json(body, { status: 500 });
    const { code } = await api.tenant.besides(() => api.call("GET", `${core}/pods/p/log`));
    expect(code).toBeWithin(500, 600);
  });

  test("cannot stall the API server with an endless error body", async () => {
    let chunks = 0;
    const endless = new ReadableStream({
      pull(controller) {
        // Cap the size to protect the test machine.
        if (++chunks > 500) controller.close();
        else controller.enqueue(new Uint8Array(65_536).fill(120));
      },
    });
    answer = () => new Response(endless, { status: 500 });
    const { code, text } = await api.tenant.besides(() => api.call("GET", `${core}/pods/p/log`));
    expect([code, text.length < 1_000, chunks < 500]).toEqual([500, true, true]);
  });
});
