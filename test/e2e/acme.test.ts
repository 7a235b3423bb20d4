/** Tests automatic HTTPS against Pebble, Let's Encrypt's test server, with Knot as the zone's name server. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { Resolver } from "node:dns/promises";
import { resourceReferences } from "#api/client/index.ts";
import { AcmeClient } from "#features/ingress/acme/index.ts";
import { systemClock } from "#lib/base/io.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { builtGoModule } from "#scripts/go-binaries.ts";
import { cachedTool, debianArchitecture } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, run, skipReason } from "./harness.ts";

const pebble = builtGoModule("pebble");
const knot = cachedTool("knot");
const address = "127.0.0.1";
const dnsPort = 8053;
const patienceMs = 120_000;

describe.skipIf(cannotRun(skipReason, !(pebble && knot) && "Pebble or Knot could not be fetched"))("ACME", () => {
  const stack = new AsyncDisposableStack();
  let directory: string;
  let cluster: Cluster;
  let root: string;

  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const start = (command: string[], env: Readonly<Record<string, string>>): void => {
    const child = Bun.spawn(command, { env, stdout: "ignore", stderr: "ignore" });
    stack.defer(() => child.kill());
  };

  beforeAll(async () => {
    directory = testDirectory();
    const common = { commonName: "pebble", nowMs: Date.now(), validDays: 1 };
    const authority = await createCa({ ...common, commonName: "test" });
    const pair = await issueCertificate(authority, { ...common, ipAddresses: [address], usages: ["server"] });
    write("tls.crt", pair.certificate);
    write("tls.key", pair.key);
    process.env["NODE_EXTRA_CA_CERTS"] = write("ca.crt", authority.certificate);
    const zoneWith = (name: string, secretFile: string) => ({
      name,
      wildcardsFor: ["default"],
      waitSeconds: 0,
      rfc2136: { server: `${address}:${dnsPort}`, keyName: "kubun", secretFile },
    });
    startKnot(Buffer.alloc(32, 1).toBase64());
    const zones = [zoneWith("home.test", "right.key"), zoneWith("wrong.test", write("wrong.key", "AAAA"))];
    cluster = stack.use(new Cluster(["--acme-dns-config", write("zones.yaml", JSON.stringify({ zones }))]));
    await cluster.start();
    root = await usePebble(14_000, 80);
  }, patienceMs);

  afterAll(() => stack.disposeAsync());

  /** Names in `example.com` resolve to this machine. Names in the other zones have no address. */
  function startKnot(secret: string): void {
    write("right.key", secret);
    const records = { "example.com": `* A ${address}`, "home.test": "", "wrong.test": "" };
    const zones = Object.entries(records).map(([name, record]) => {
      const file = write(name, `$TTL 1\n@ SOA ns.invalid. admin 1 60 60 60 1\n@ NS ns.invalid.\n${record}\n`);
      return `  - domain: ${name}\n    file: ${file}\n    acl: update`;
    });
    const settings = [
      `server:\n  listen: ${address}@${dnsPort}\n  rundir: ${directory}`,
      `database:\n  storage: ${directory}`,
      `key:\n  - id: kubun\n    algorithm: hmac-sha256\n    secret: ${secret}`,
      "acl:\n  - id: update\n    key: kubun\n    action: update",
      "zone:",
      ...zones,
    ];
    const libraries = join(knot!, "../../lib", debianArchitecture);
    start([knot!, "-c", write("knot.conf", `${settings.join("\n")}\n`)], { LD_LIBRARY_PATH: libraries });
  }

  /**
   * Starts Pebble with HTTP-01 challenges on `httpPort`, and configures the cluster to use it. Returns its root
   * certificate.
   */
  async function usePebble(port: number, httpPort: number, more: object = {}): Promise<string> {
    const settings = {
      listenAddress: `${address}:${port}`,
      managementListenAddress: `${address}:${port + 1}`,
      httpPort,
      tlsPort: 443,
      certificate: join(directory, "tls.crt"),
      privateKey: join(directory, "tls.key"),
      profiles: { default: { description: "short", validityPeriod: 6 * 86_400 } },
      ...more,
    };
    const config = write(`${port}.json`, JSON.stringify({ pebble: settings }));
    const flags = ["-config", config, "-dnsserver", `${address}:${dnsPort}`, "-strict"];
    start([join(pebble!, "pebble"), ...flags], { PEBBLE_VA_NOSLEEP: "1" });
    const readRoot = async () =>
      (await fetch(`https://${address}:${port + 1}/roots/0`, { tls: { rejectUnauthorized: false } })).text();
    const found = await eventually("Pebble", readRoot, patienceMs, 200);
    const account = ["kubun.dev/acme-email=me@example.com", `kubun.dev/acme-server=https://${address}:${port}/dir`];
    await cluster.must(["annotate", "--overwrite", "ingressclass", "kubun", ...account]);
    return found;
  }

  const certified = (host: string, isNew = (_serial: string) => true): Promise<string> =>
    eventually(
      `a certificate for ${host}`,
      () => serialOf(host, root).then((serial) => isNew(serial) && serial),
      patienceMs,
      200,
    );
  const hasEvent = (text: string) =>
    eventually(text, async () => (await cluster.must(["get", "events", "-A"])).includes(text), patienceMs, 200);
  const route = (name: string, host: string, namespace = "default") =>
    cluster.must(["create", "ingress", name, "-n", namespace, `--rule=${host}/=web:80`]);

  test("an Ingress gets a certificate by HTTP-01, and renews it", async () => {
    await route("a", "a.example.com");
    const first = await certified("a.example.com");
    const due = "kubun.dev/renew-at=2020-01-01T00:00:00Z";
    await cluster.must(["annotate", "--overwrite", "secret", "a.example.com-kubun-tls", due]);
    await certified("a.example.com", (serial) => serial !== first);
  });

  test("a private host and a wildcard get certificates by DNS-01, and the records are deleted", async () => {
    await route("private", "nas.home.test");
    await route("wildcard", "*.apps.home.test");
    await Promise.all([certified("nas.home.test"), certified("any.apps.home.test")]);
    const resolver = new Resolver();
    resolver.setServers([`${address}:${dnsPort}`]);
    await expect(resolver.resolveTxt("_acme-challenge.apps.home.test")).rejects.toMatchObject({ code: "ENOTFOUND" });
  });

  test("a credential rotation replaces and revokes the certificates, and deactivates the account", async () => {
    const stolen = await certified("a.example.com");
    const account = await cluster.must([
      "get",
      "secret",
      "-n",
      "kube-system",
      "kubun-acme-account",
      "-o",
      "jsonpath={.data.key}",
    ]);
    // A tenant's copy of the public certificate must not keep it valid.
    const chain = await cluster.must(["get", "secrets", "-A", "-o", "jsonpath={.items[*].data.tls\\.crt}"]);
    const served = chain.split(" ").find((each) => new X509Certificate(atob(each)).checkHost("a.example.com"));
    await cluster.client.create(resourceReferences.secrets, {
      metadata: { namespace: "default", name: "copy", annotations: { "kubun.dev/issuer": "cluster" } },
      type: "kubernetes.io/tls",
      data: { "tls.crt": served!, "tls.key": "" },
    });
    const rotate = [agentPath, "rotate-credentials", "--yes", "--data-dir", cluster.dataDirectory];
    const { code, stdout, stderr } = await run(rotate, { timeoutMs: 4 * patienceMs });
    expect([code, /ACME provider/.test(stdout)], stdout + stderr).toEqual([0, false]);
    expect(/still have their old keys.*\n((?: +\S+\/\S+\n)+)/.exec(stdout)?.[1]?.trim(), stdout).toBe("default/copy");
    await certified("a.example.com", (serial) => serial !== stolen);

    const send = (request: Request) => fetch(request, { tls: { rejectUnauthorized: false } });
    const status = await send(new Request(`https://${address}:14001/cert-status-by-serial/${stolen}`));
    expect(await status.json()).toMatchObject({ Status: "Revoked", Reason: 1 });
    const settings = {
      directory: `https://${address}:14000/dir`,
      email: "thief@example.com",
      send,
      clock: systemClock,
    };
    const thief = new AcmeClient({ ...settings, accountKey: JSON.parse(atob(account)) });
    await expect(thief.order(["a.example.com"], new Uint8Array(), { type: "http-01" })).rejects.toThrow("deactivated");
    expect(
      await cluster.must(["get", "ingressclass", "kubun", "-o", "jsonpath={.metadata.annotations}"]),
    ).not.toContain("thumbprint");
    await route("b", "b.example.com");
    await certified("b.example.com");
  });

  test("Events report a wildcard denied to another namespace, and a key that the DNS server rejects", async () => {
    await route("wildcard", "*.tenant.home.test", "kube-public");
    await route("wrong", "a.wrong.test");
    await hasEvent("wildcardsFor");
    await hasEvent("the name server 127.0.0.1 rejected the update");
  });

  test(
    "a Gateway whose port 80 is unreachable gets a certificate by TLS-ALPN-01",
    async () => {
      root = await usePebble(14_002, 81);
      await cluster.must(["apply", "-f", "examples/gateway.yaml"]);
      const listeners = [{ name: "https", port: 443, protocol: "HTTPS" }];
      await cluster.must(["patch", "gateway", "public", "--type=merge", "-p", JSON.stringify({ spec: { listeners } })]);
      await certified("shop.example.com");
    },
    2 * patienceMs,
  );

  test("a server that requires an external account binding issues certificates once its Secret exists", async () => {
    const hmacKey = Buffer.alloc(32, 0xfb).toString("base64url");
    root = await usePebble(14_100, 80, {
      externalAccountBindingRequired: true,
      externalAccountMACKeys: { shop: hmacKey },
    });
    await route("unbound", "unbound.example.com");
    await hasEvent("externalAccountBinding");
    const keys = ["--from-literal=keyID=shop", `--from-literal=hmacKey=${hmacKey}`];
    await cluster.must(["create", "secret", "generic", "kubun-acme-external-account", "-n", "kube-system", ...keys]);
    await route("bound", "bound.example.com");
    await certified("bound.example.com");
  });
});

/** Returns the serial number of the node's certificate for the host. Throws if it does not verify against `ca`. */
function serialOf(servername: string, ca: string): Promise<string> {
  return new Promise((done, fail) => {
    const socket = connect({ host: address, port: 443, servername, ca }, () => {
      done(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    });
    socket.on("error", fail);
  });
}
