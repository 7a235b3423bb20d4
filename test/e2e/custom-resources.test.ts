/** Tests custom resources with `agent` commands. The kubectl tests are in `kubectl-cases`. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { Cluster, skipReason } from "./harness.ts";
import { cannotRun } from "../support/skip.ts";

const definitions = join(import.meta.dir, "../testdata/custom-resources/certificates.yaml");
const objects = `apiVersion: pki.example.com/v1
kind: Authority
metadata: { name: root }
spec: { selfSigned: {} }
---
apiVersion: pki.example.com/v1
kind: Certificate
metadata: { name: web }
spec: { secretName: web-tls, authorityRef: { name: root }, dnsNames: [web.example.com] }
`;

describe.skipIf(cannotRun(skipReason))("custom resources", () => {
  test("CRDs and custom resources can be applied together, and survive a crash", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    const applied = await cluster.cli(["apply", "-f", definitions, "-f", "-"], { stdin: objects });
    expect([applied.code, applied.stderr]).toEqual([0, ""]);
    expect(applied.stdout).toEndWith(
      "authority.pki.example.com/root created\ncertificate.pki.example.com/web created\n",
    );
    await cluster.crash();
    await cluster.start();
    expect(await cluster.must(["get", "pki", "-o", "name"])).toBe(
      "authority.pki.example.com/root\ncertificate.pki.example.com/web\n",
    );
    expect((await cluster.cli(["get", "cert"])).stdout).toMatch(
      /^NAME +READY +SECRET +EXPIRES +AGE\nweb +web-tls +[\dms]+\n$/,
    );
  });
});
