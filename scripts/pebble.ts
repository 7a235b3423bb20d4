/**
 * Automatic HTTPS of dist/agent against Pebble, Let's Encrypt's ACME server for tests: HTTP-01 for an Ingress, a renewal, and
 * TLS-ALPN-01 for a Gateway whose port 80 is not reached. Pebble is built from its Go module once. Needs root.
 *
 *   bun scripts/pebble.ts
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { connect } from "node:tls";
import { createAuthority, issueCertificate } from "#lib/pki/index.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { findGo } from "./go-programs.ts";
import { bringLoopbackUp } from "./loopback.ts";
import { mustRun } from "./run.ts";

const version = "v2.10.3";
const programs = resolve(import.meta.dir, "..", ".cache", "tools", `pebble-${version}`);
const address = "127.0.0.1";
const patienceMs = 120_000;

if (process.argv.includes("--inside")) await check();
else {
  if (!existsSync(join(programs, "pebble"))) {
    const packages = `github.com/letsencrypt/pebble/v2/cmd/...@${version}`;
    await mustRun([await findGo(), "install", packages], { env: { GOBIN: programs, CGO_ENABLED: "0" } });
  }
  const command = ["unshare", "--net", process.execPath, import.meta.path, "--inside"];
  process.exit(await Bun.spawn(command, { stdio: ["inherit", "inherit", "inherit"] }).exited);
}

async function check(): Promise<void> {
  bringLoopbackUp();
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "kubun-pebble-"));
  stack.defer(() => rmSync(folder, { recursive: true, force: true }));
  process.env["NODE_EXTRA_CA_CERTS"] = await writeCertificates(folder);
  const start = (program: string, ...args: string[]): void => {
    const env = { PEBBLE_VA_NOSLEEP: "1" };
    const child = Bun.spawn([join(programs, program), ...args], { env, stdout: "ignore", stderr: "ignore" });
    stack.defer(() => child.kill());
  };
  // It answers every question with 127.0.0.1.
  start("pebble-challtestsrv", "-defaultIPv6=", "-http01=", "-https01=", "-tlsalpn01=", "-doh=");
  const cluster = stack.use(new Cluster());
  await cluster.start();

  /** Starts a Pebble and makes it the cluster's ACME server. Resolves with the root of its certificates. */
  async function usePebble(port: number, httpPort: number): Promise<string> {
    start("pebble", "-config", writeConfig(folder, port, httpPort), "-dnsserver", `${address}:8053`, "-strict");
    const readRoot = async () =>
      (await fetch(`https://${address}:${port + 1}/roots/0`, { tls: { rejectUnauthorized: false } })).text();
    const root = await eventually("Pebble", readRoot, patienceMs, 200);
    const settings = ["kubun.dev/acme-email=me@example.com", `kubun.dev/acme-server=https://${address}:${port}/dir`];
    await cluster.must(["annotate", "--overwrite", "ingressclass", "kubun", ...settings]);
    return root;
  }
  const step = async (what: string, probe: () => Promise<string | false>): Promise<string> => {
    const startMs = performance.now();
    const serial = await eventually(what, probe, patienceMs, 200);
    console.log(`ok  ${what}, after ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
    return serial;
  };

  try {
    const root = await usePebble(14_000, 80);
    await cluster.must(["create", "ingress", "a", "--rule=a.example.com/=web:80"]);
    const first = await step("an Ingress has a certificate by HTTP-01", () => serialOf("a.example.com", root));
    await cluster.must([
      "annotate",
      "--overwrite",
      "secret",
      "a.example.com-kubun-tls",
      "kubun.dev/renew-at=2020-01-01T00:00:00Z",
    ]);
    await step("it is renewed", () => serialOf("a.example.com", root).then((serial) => serial !== first && serial));

    const otherRoot = await usePebble(14_002, 81);
    await cluster.must(["apply", "-f", "examples/gateway.yaml"]);
    const listeners = [{ name: "https", port: 443, protocol: "HTTPS" }];
    await cluster.must(["patch", "gateway", "public", "--type=merge", "-p", JSON.stringify({ spec: { listeners } })]);
    await step("a Gateway has a certificate by TLS-ALPN-01", () => serialOf("shop.example.com", otherRoot));
  } finally {
    console.log(
      await cluster.must(["get", "events", "-o", "custom-columns=KIND:.involvedObject.kind,MESSAGE:.message"]),
    );
  }
}

/** For Pebble's own port. Resolves with the file of their authority. */
async function writeCertificates(folder: string): Promise<string> {
  const common = { commonName: "pebble", nowMs: Date.now(), validDays: 1 };
  const authority = await createAuthority({ ...common, commonName: "test" });
  const { certificate, key } = await issueCertificate(authority, {
    ...common,
    ipAddresses: [address],
    usages: ["server"],
  });
  for (const [name, text] of Object.entries({
    "ca.crt": authority.certificate,
    "tls.crt": certificate,
    "tls.key": key,
  })) {
    writeFileSync(join(folder, name), text);
  }
  return join(folder, "ca.crt");
}

/** `httpPort`: where Pebble asks for HTTP-01. Its certificates are valid for six days. */
function writeConfig(folder: string, port: number, httpPort: number): string {
  const path = join(folder, `${port}.json`);
  const pebble = {
    listenAddress: `${address}:${port}`,
    managementListenAddress: `${address}:${port + 1}`,
    httpPort,
    tlsPort: 443,
    certificate: join(folder, "tls.crt"),
    privateKey: join(folder, "tls.key"),
    profiles: { default: { description: "short", validityPeriod: 6 * 86_400 } },
  };
  writeFileSync(path, JSON.stringify({ pebble }));
  return path;
}

/** Of the certificate that the node has for the host. Rejects if it is not valid below `ca`. */
function serialOf(servername: string, ca: string): Promise<string> {
  return new Promise((done, fail) => {
    const socket = connect({ host: address, port: 443, servername, ca }, () => {
      done(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    });
    socket.on("error", fail);
  });
}
