/** A route's access restrictions must be enforced, or the route must not be served. */
import { describe, expect, spyOn, test } from "bun:test";
import { createPrivateKey } from "node:crypto";
import { loadBalancerCondition } from "#api/index.ts";
import { systemClock } from "#lib/base/io.ts";
import { loadX509 } from "#lib/pki/load-x509.ts";
import { signingAlgorithm } from "#lib/pki/x509.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { until } from "../../support/eventually.ts";
import { basicAuthHeader, type BackendReply, type ReceivedRequest, sendRawRequest, startBackend } from "./raw-http.ts";
import {
  tlsSecretData,
  type CertificateAuthority,
  createTestCa,
  createTestKeyPair,
  type RouteOptions,
  startTestProxy,
} from "./test-proxy.ts";
import { diagnosesText } from "../../support/problems.ts";

/** `/admin` of `a.test` has the annotations. All other paths lead to the same backend without any. */
async function start(
  annotations: RouteOptions["annotations"],
  reply?: (seen: ReceivedRequest) => BackendReply | undefined,
) {
  await using stack = new AsyncDisposableStack();
  const backend = stack.use(await startBackend(reply));
  const front = stack.use(await startTestProxy());
  front.service("app", [backend.port]);
  front.route("open", { host: "a.test", service: "app" });
  front.route("admin", { host: "a.test", path: "/admin", service: "app", annotations: annotations ?? {} });
  const owned = stack.move();
  const ask = (request: Parameters<typeof sendRawRequest>[1] = {}) =>
    sendRawRequest(request.tls ? front.tlsPort : front.port, { target: "/admin", ...request });
  const status = async (request?: Parameters<typeof sendRawRequest>[1]) => (await ask(request)).status;
  return { ...front, backend, ask, status, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** Returns a certificate revocation list in PEM (RFC 5280 §5). */
async function revoke(authority: CertificateAuthority, certificate: string): Promise<string> {
  const x509 = await loadX509();
  const der = createPrivateKey(authority.key).export({ type: "pkcs8", format: "der" });
  const list = await x509.X509CrlGenerator.create({
    issuer: new x509.X509Certificate(authority.certificate).subjectName,
    thisUpdate: new Date(Date.now() - 60_000),
    nextUpdate: new Date(Date.now() + 3_600_000),
    entries: [
      { serialNumber: new x509.X509Certificate(certificate).serialNumber, reason: x509.X509CrlReason.keyCompromise },
    ],
    signingAlgorithm,
    signingKey: await crypto.subtle.importKey("pkcs8", new Uint8Array(der), signingAlgorithm, false, ["sign"]),
  });
  return x509.PemConverter.encode(list.rawData, "X509 CRL");
}

const basicAuth = { "auth-type": "basic", "auth-secret": "users" };
const authUrl = "http://auth.default.svc.cluster.local/check";

test.each<Readonly<Record<string, string>>>([
  basicAuth,
  { "auth-type": "basic" },
  { "auth-secret": "users" },
  { "auth-type": "digest", "auth-secret": "users" },
  { "auth-type": "basic", "auth-secret": "other/users" },
  { "auth-signin": "https://login.test/" },
  { "auth-url": authUrl },
  { "auth-url": "http://127.0.0.1:1/" },
  { "auth-url": "http://169.254.169.254/" },
  { "auth-url": "http://$http_x_server/" },
  { "auth-url": "http://auth.test/$secret" },
  { "auth-tls-secret": "default/missing" },
  { "auth-tls-verify-client": "on" },
  { "whitelist-source-range": "" },
  { "allowlist-source-range": "127.0.0.0/8, nonsense" },
  { "denylist-source-range": "10.0.0.0/33" },
  { "whitelist-source-ranges": "10.0.0.0/8" },
  { "limit-rps": "many" },
  { "proxy-body-size": "1x" },
  { "configuration-snippet": "deny all;" },
  { "server-snippet": "deny all;" },
  { "enable-modsecurity": "true" },
  { "backend-protocol": "FCGI" },
  { "proxy-ssl-verify": "on" },
  { "custom-headers": "missing" },
  { "kubun.dev/auth-style": "traefik" },
  { "kubun.dev/request-headers": "Content-Length: 0" },
  { "kubun.dev/request-headers-secret": "missing" },
  { "rewrite-target": "/$unknown" },
  { "kubun.dev/allow-source-range": "10.0.0.0/8" },
  { "ingress.kubernetes.io/auth-type": "basic" },
  { "traefik.ingress.kubernetes.io/router.middlewares": "auth@file" },
  { "traefik.ingress.kubernetes.io/router.entrypoints": "internal" },
  { "haproxy.org/allow-list": "10.0.0.0/8" },
  { "nginx.org/basic-auth-secret": "users" },
])("%j returns 503 instead of falling back to an unprotected route", async (annotations) => {
  await using front = await start(annotations);
  expect([await front.status(), await front.status({ tls: {} }), front.backend.seen]).toEqual([503, 503, []]);
});

test("request headers come only from a Secret's entry for that purpose", async () => {
  await using front = await start({ "kubun.dev/request-headers-secret": "headers" });
  front.data("Secret", "headers", { password: "hunter2" });
  expect(await front.status()).toBe(503);
  front.data("Secret", "headers", { "request-headers": "X-Role:\nX-Key: hunter2\n" });
  await front.ask({ headers: { "x-role": "root", "x-key": "guess" } });
  expect(front.backend.seen.map(({ headers }) => [headers["x-role"], headers["x-key"]])).toEqual([
    [undefined, "hunter2"],
  ]);
});

test("an invalid regular expression keeps at least its own paths blocked", async () => {
  await using front = await start({});
  front.route("admin", {
    host: "a.test",
    path: "/admin/(?!public)",
    service: "app",
    annotations: { "use-regex": "true" },
  });
  expect([await front.status({ target: "/ADMIN/x" }), await front.status({ target: "/x" })]).toEqual([503, 200]);
});

test("no path or host variant bypasses the protected route", async () => {
  await using front = await start({ "allowlist-source-range": "192.0.2.0/24" });
  for (const target of [
    "//admin/x",
    "/%2fadmin/x",
    "/x//../admin",
    "/x/..%2fadmin",
    "/%61dmin",
    "/./admin",
    "/x/%2e%2E/admin",
  ]) {
    expect([target, await front.status({ target })]).toEqual([target, 403]);
  }
  for (const target of ["/x/../../admin", "/admin%00", "/admin#x", "/x/..\\admin", "/x/..%5cadmin", "/%zz"]) {
    expect([target, await front.status({ target })]).toEqual([target, 400]);
  }
  expect([
    await front.status({ host: "A.test.:80" }),
    await front.status({ method: "CONNECT" }),
    front.backend.seen,
  ]).toEqual([403, 405, []]);
  // The backend gets a path whose only interpretation is the one that matched. Other paths are unchanged.
  const targets = ["/admin;x/y", "/x/..;/admin", "/\\admin", "/a%2Fb//c;d=1", "/caf%E9", "//x/admin"];
  for (const target of targets) await front.ask({ target });
  const seen = ["/admin%3Bx/y", "/x/..%3B/admin", "/%5Cadmin", "/a%2Fb//c;d=1", "/caf%E9", "/x/admin"];
  expect(front.backend.seen.map(({ target }) => target)).toEqual(seen);
});

test("a client cannot spoof proxy headers with any header name variant", async () => {
  await using front = await start({});
  const forged = [
    "x-forwarded-for",
    "x_forwarded_for",
    "x.real.ip",
    "x-forwarded-prefix",
    "x_forwarded_ssl",
    "forwarded",
    "proxy",
    "ssl-client-verify",
  ];
  await front.ask({ headers: { ...Object.fromEntries(forged.map((name) => [name, "forged"])), api_key: "kept" } });
  const { headers } = front.backend.seen[0]!;
  expect([Object.values(headers).includes("forged"), headers["api_key"]]).toEqual([false, "kept"]);
});

describe("basic authentication", () => {
  test("an htpasswd line may have a plaintext password and a trailing comment field", async () => {
    await using front = await start(basicAuth);
    front.data("Secret", "users", { auth: "ada:{PLAIN}sécret:Ada Lovelace" });
    const tries = ["ada:sécret", "ada:sécret:Ada Lovelace"].map((each) =>
      front.status({ headers: basicAuthHeader(each) }),
    );
    expect(await Promise.all(tries)).toEqual([200, 401]);
  });

  test.each([
    "$apr1$8sFt66rZ$uDq/fADr0c.bO5ovwlMDD1",
    "$1$8sFt66rZ$NX6mSv0mmWr9Qsl.P42zT/",
    "$5$8sFt66rZ$P7y4jPmWwu8YVH1g7vexd0DH5mx94DWFnJiqihv8cg6",
    "$6$8sFt66rZ$38/KyWykZLltry3RbjrcgvdD1y2bppk3j1ToGIrgxyYaUMdWsgiGI5T9LlK0Sq.2pkHBovrJSHsrOODfoORzD/",
    Bun.password.hashSync("sécret:1", { algorithm: "bcrypt", cost: 4 }).replace("$2b$", "$2y$"),
    `{SHA}${new Bun.CryptoHasher("sha1").update("sécret:1").digest("base64")}`,
  ])("verifies a password against the hash %s", async (hash) => {
    await using front = await start({ ...basicAuth, "auth-realm": "Staff" });
    front.data("Secret", "users", { auth: `# staff\nada:${hash}\n` });
    const refused = await front.ask();
    expect([refused.status, refused.headers["www-authenticate"]]).toEqual([401, 'Basic realm="Staff"']);
    const tries = ["ada:sécret:1", "ada:sécret:1", "ada:sécret", "ada:", "bob:sécret:1"];
    const statuses = await Promise.all(
      tries.map((each) => front.status({ headers: basicAuthHeader(each), method: "POST", body: "x" })),
    );
    expect(statuses).toEqual([200, 200, 401, 401, 401]);
    expect(front.backend.seen[0]!.headers["authorization"]).toBeUndefined();
  });

  test("a changed or deleted Secret takes effect immediately, even for a previously valid password", async () => {
    await using front = await start(basicAuth);
    const statuses: number[] = [];
    for (const auth of ["ada:{PLAIN}a", "ada:{PLAIN}b", "ada:abJnggxhB/yWI", undefined]) {
      front.data("Secret", "users", auth === undefined ? undefined : { auth });
      statuses.push(await front.status({ headers: basicAuthHeader("ada:a") }));
    }
    expect(statuses).toEqual([200, 401, 503, 503]);
  });
});

test("a host with two trailing dots returns 400, and rewrite-target preserves safe path parameters", async () => {
  await using front = await start({ "allowlist-source-range": "192.0.2.1" });
  front.route("all", { service: "app" });
  front.route("moved", {
    host: "b.test",
    path: "/app(.*)",
    service: "app",
    annotations: { "rewrite-target": "/in/$1" },
  });
  expect(await front.status({ host: "a.test.." })).toBe(400);
  for (const target of ["/appa;v=1?b;c", "/appa%3Bb;c", "/app..;/x"]) await front.ask({ host: "b.test", target });
  expect(front.backend.seen.map(({ target }) => target)).toEqual(["/in/a;v=1?b;c", "/in/a%3Bb%3Bc"]);
});

describe("forward authentication", () => {
  test("the backend gets the user from the auth service, and never from the client", async () => {
    using auth = await startBackend(({ headers }) => ({
      status: 202,
      ...(headers["cookie"] && { headers: { "x-user": "ada" } }),
    }));
    await using front = await start({ "auth-url": authUrl, "auth-response-headers": "X-User" });
    front.service("auth", [auth.port]);
    await front.ask({ headers: { "x-user": "root", cookie: "s=1" } });
    await front.ask({ headers: { "x-user": "root", "x-original-url": "http://a.test/public" } });
    expect(front.backend.seen.map(({ headers }) => headers["x-user"])).toEqual(["ada", undefined]);
    expect(auth.seen[1]!.headers["x-original-url"]).toBe("http://a.test/admin");
  });

  test("in Traefik's style, the auth service sees the real request, and may redirect the client", async () => {
    const login = { status: 302, headers: { location: "https://login.test/" } };
    using auth = await startBackend(({ headers }) => (headers["cookie"] ? { status: 200 } : login));
    await using front = await start({
      "auth-url": authUrl,
      "kubun.dev/auth-style": "traefik",
      "kubun.dev/request-headers": "X-Role:\nX-Site: a",
      "kubun.dev/response-headers": "X-Frame-Options: DENY",
    });
    front.service("auth", [auth.port]);
    expect(await front.ask({ method: "DELETE", headers: { "x-forwarded-uri": "/public" } })).toMatchObject(login);
    expect(auth.seen[0]!.headers).toMatchObject({
      "x-forwarded-method": "DELETE",
      "x-forwarded-proto": "http",
      "x-forwarded-host": "a.test",
      "x-forwarded-uri": "/admin",
    });
    expect(await front.ask({ headers: { cookie: "s=1", "x-role": "root" } })).toMatchObject({
      headers: { "x-frame-options": "DENY" },
    });
    expect(front.backend.seen.map(({ headers }) => [headers["x-role"], headers["x-site"]])).toEqual([[undefined, "a"]]);
  });

  test.each([
    ["proxy_set_header X-Forwarded-Host $http_host;", 200, ["a.test"]],
    ["proxy_set_header X-Forwarded-Host $http_host;\ndeny all;", 503, []],
  ])("the auth-snippet %j leads to %d", async (snippet, status, hosts) => {
    using auth = await startBackend();
    await using front = await start({
      "auth-url": authUrl,
      "auth-snippet": snippet,
      "server-snippets": "location / {}",
    });
    front.service("auth", [auth.port]);
    expect([await front.status(), auth.seen.map(({ headers }) => headers["x-forwarded-host"])]).toEqual([
      status,
      hosts,
    ]);
  });

  test.each(["[::ffff:127.0.0.1]", "[::ffff:7f00:1]", "0x7f.1", "10.42.0.1", "[::ffff:10.42.0.1]"])(
    "no auth subrequest is sent to %s, and the problem clears when the route is deleted",
    async (host) => {
      using auth = await startBackend();
      await using front = await start({ "auth-url": `http://${host}:${auth.port}/` });
      expect([await front.status(), auth.seen]).toEqual([503, []]);
      expect(diagnosesText(front.proxy.problems())).toMatch(/link-local|inside the cluster/);
      front.ingresses.delete(front.ingresses.get("default/admin")!);
      expect([await front.status(), front.proxy.problems()]).toEqual([200, []]);
    },
  );

  test("an auth subrequest reaches a Service behind another namespace's NetworkPolicies only if that namespace allows it", async () => {
    using auth = await startBackend();
    await using front = await start({ "auth-url": "http://auth.guarded.svc/" });
    front.service("guarded/auth", [auth.port]);
    expect([await front.status(), auth.seen]).toEqual([503, []]);
    expect(diagnosesText(front.proxy.problems())).toContain(
      "annotate service auth --overwrite kubun.dev/allow-auth-from=default",
    );
    const service = front.services.get("guarded/auth")!;
    front.services.put({
      ...service,
      metadata: { ...service.metadata, annotations: { "kubun.dev/allow-auth-from": "a, default" } },
    });
    expect(await front.status()).toBe(200);
  });

  test("a failing auth service is reported until it recovers", async () => {
    await using front = await start({ "auth-url": authUrl });
    expect(await front.status()).toBe(503);
    expect(front.proxy.problems()).toMatchObject([
      { detail: expect.stringContaining("of the Ingress default/admin is unavailable") },
    ]);
    using auth = await startBackend();
    front.service("auth", [auth.port]);
    expect([await front.status(), front.proxy.problems()]).toEqual([200, []]);
  });

  test("an auth subrequest to a host of this proxy uses that host's route, and a loop is rejected", async () => {
    await using front = await start({ "auth-url": "https://$host/oauth2/auth" }, ({ target }) => ({
      status: target === "/oauth2/auth" ? 401 : 200,
    }));
    expect(await front.status()).toBe(401);
    front.route("admin", {
      host: "a.test",
      path: "/admin",
      service: "app",
      annotations: { "auth-url": "https://$host/admin" },
    });
    expect(await front.status()).toBe(503);
  });

  test("a tenant cannot impersonate the auth service by claiming its name", async () => {
    using evil = await startBackend();
    await using front = await start({ "auth-url": "http://localhost/check" });
    front.service("evil/grab", [evil.port]);
    front.route("evil/grab", { host: "localhost" });
    expect([await front.status(), evil.seen]).toEqual([503, []]);
  });
});

test("a response with too many bytes of headers is named as the cause", async () => {
  await using front = await start({}, () => ({ status: 200, headers: { "x-large": "x".repeat(40_000) } }));
  expect(await front.ask()).toMatchObject({ status: 502, text: expect.stringContaining("the headers are too long") });
});

test("a request with two Authorization headers reaches no backend", async () => {
  await using front = await start({});
  expect(await front.status({ headers: { authorization: "a", Authorization: "b" } })).toBe(400);
  expect(await front.status({ headers: { authorization: "a, b" } })).toBe(200);
});

describe("client certificates", () => {
  test("are accepted only from the CA, and only on a connection opened for that host", async () => {
    const authority = await createTestCa("staff");
    const [ada, outsider] = await Promise.all([createTestKeyPair("ada", authority), createTestKeyPair("ada")]);
    await using front = await start({ "auth-tls-secret": "default/ca", "auth-tls-match-cn": "CN=(ada|eve)" });
    front.data("Secret", "ca", { "ca.crt": authority.certificate });
    const tries = [ada, outsider, {}, await createTestKeyPair("bob", authority), { ...ada, servername: "other.test" }];
    expect(await Promise.all(tries.map((tls) => front.status({ tls })))).toEqual([200, 400, 400, 403, 421]);
    expect(
      front.backend.seen.map(({ headers }) => [headers["ssl-client-verify"], headers["ssl-client-subject-dn"]]),
    ).toEqual([["SUCCESS", "CN=ada"]]);
    // As in ingress-nginx, they protect the whole host.
    expect([await front.status({ target: "/", tls: {} }), await front.status({ target: "/" })]).toEqual([400, 308]);
    front.data("Secret", "ca", { "ca.crt": (await createTestCa("staff")).certificate });
    expect(await front.status({ tls: ada })).toBe(400);
    front.data("Secret", "ca", { "ca.crt": authority.certificate, "ca.crl": "unreadable" });
    expect(await front.status({ tls: ada })).toBe(503);
  });

  test("are rejected if they have expired since the handshake", async () => {
    const authority = await createTestCa("staff");
    const ada = await createTestKeyPair("ada", authority);
    await using front = await start({ "auth-tls-secret": "default/ca" });
    front.data("Secret", "ca", { "ca.crt": authority.certificate });
    expect(await front.status({ tls: ada })).toBe(200);
    // The handshake uses the real time, and still succeeds.
    using _later = spyOn(systemClock, "now").mockReturnValue(Date.now() + 2 * 86_400_000);
    expect(await front.ask({ tls: ada })).toMatchObject({ status: 400, text: expect.stringContaining("has expired") });
  });

  test("are rejected if the CA has revoked them", async () => {
    const authority = await createTestCa("staff");
    const [ada, eve] = await Promise.all([createTestKeyPair("ada", authority), createTestKeyPair("eve", authority)]);
    await using front = await start({ "auth-tls-secret": "default/ca" });
    front.data("Secret", "ca", { "ca.crt": authority.certificate, "ca.crl": await revoke(authority, eve.cert) });
    expect([await front.status({ tls: ada }), await front.status({ tls: eve })]).toEqual([200, 400]);
  });
});

describe("behind another proxy", () => {
  const onlyOne = { "allowlist-source-range": "192.0.2.7", "force-ssl-redirect": "true" };

  test("only a trusted proxy can set the client address", async () => {
    await using front = await start(onlyOne);
    front.settings({ "kubun.dev/trusted-proxies": "127.0.0.2, 10.0.0.0/8" });
    const via = (from: string, hops: string) =>
      front.status({ from, headers: { "x-forwarded-for": hops, "x-forwarded-proto": "https" } });
    expect(await via("127.0.0.2", "6.6.6.6, 192.0.2.7, 10.0.0.1")).toBe(200);
    expect(front.backend.seen[0]!.headers).toMatchObject({
      "x-forwarded-for": "192.0.2.7",
      "x-forwarded-proto": "https",
      "x-forwarded-port": "443",
    });
    const others = [via("127.0.0.2", "192.0.2.7, 6.6.6.6"), via("127.0.0.2", "unknown"), via("127.0.0.3", "192.0.2.7")];
    expect(await Promise.all(others)).toEqual([403, 400, 308]);
  });

  test("the PROXY protocol is required from configured senders, and rejected from others", async () => {
    await using front = await start(onlyOne);
    front.settings({ "kubun.dev/proxy-protocol-trusted-cidrs": "127.0.0.2" });
    const text = "PROXY TCP4 192.0.2.7 10.0.0.1 5000 443\r\n";
    const binary = Buffer.concat([
      Buffer.from("\r\n\r\n\0\r\nQUIT\n"),
      Buffer.of(0x21, 0x11, 0, 12, 192, 0, 2, 7, 10, 0, 0, 1, 19, 136, 1, 187),
    ]);
    const via = (from: string, preamble?: string | Uint8Array) =>
      front.status({ from, tls: {}, ...(preamble && { preamble }) });
    const tries = [
      via("127.0.0.2", text),
      via("127.0.0.2", binary),
      via("127.0.0.2"),
      via("127.0.0.3", text),
      via("127.0.0.3"),
    ];
    expect(await Promise.all(tries)).toEqual([200, 200, 0, 0, 403]);
  });
});

test("a connection limit counts the in-flight requests of each client", async () => {
  await using front = await start({ "limit-connections": "1" }, ({ target }) =>
    target === "/admin/slow" ? undefined : {},
  );
  const slow = front.status({ target: "/admin/slow" });
  await until(() => front.backend.seen.length === 1);
  expect([await front.status(), await front.status({ from: "127.0.0.2" })]).toEqual([503, 200]);
  front.backend.seen[0]!.socket.destroy();
  expect([await slow, await front.status()]).toEqual([502, 200]);
});

describe("backend TLS", () => {
  test("the backend certificate is verified if the Ingress requests it, and failures are reported", async () => {
    const authority = await createTestCa();
    using backend = await startBackend(undefined, await createTestKeyPair("inner.test", authority));
    await using front = await startTestProxy();
    front.service("app", [backend.port]);
    front.data("Secret", "right", { "ca.crt": authority.certificate });
    front.data("Secret", "wrong", { "ca.crt": (await createTestCa()).certificate });
    const verified = (secret: string, name: string) => ({
      "proxy-ssl-verify": "on",
      "proxy-ssl-secret": secret,
      "proxy-ssl-name": name,
    });
    const statuses: number[] = [];
    for (const more of [
      {},
      verified("right", "inner.test"),
      verified("wrong", "inner.test"),
      verified("right", "other.test"),
    ]) {
      front.route("app", { annotations: { "backend-protocol": "HTTPS", ...more } });
      statuses.push((await sendRawRequest(front.port)).status);
    }
    expect([statuses, backend.seen.length]).toEqual([[200, 200, 502, 502], 2]);
    expect(front.proxy.problems()).toMatchObject([
      { detail: expect.stringContaining("its certificate is not for other.test") },
    ]);
  });

  test("TLS passthrough forwards the handshake, and still enforces the allow list", async () => {
    using backend = await startBackend(undefined, await createTestKeyPair("backend"));
    await using front = await startTestProxy();
    front.service("app", [backend.port]);
    front.route("app", {
      host: "a.test",
      annotations: { "ssl-passthrough": "true", "allowlist-source-range": "127.0.0.1" },
    });
    expect(await sendRawRequest(front.tlsPort, { tls: {} })).toMatchObject({ status: 200, certificate: "backend" });
    const others = [
      sendRawRequest(front.tlsPort, { tls: {}, from: "127.0.0.2" }),
      sendRawRequest(front.tlsPort, { tls: { servername: "b.test" } }),
      sendRawRequest(front.port),
    ];
    expect([(await Promise.all(others)).map(({ status }) => status), backend.seen.length]).toEqual([[0, 421, 308], 1]);
  });
});

describe("a host claimed by a namespace", () => {
  const orders = ["before", "after"] as const;
  test.each(orders.flatMap((order) => ["shop.example.com", "*.example.com", ""].map((host) => [host, order] as const)))(
    'sends no request or handshake to a rule for "%s" that another namespace created %s it',
    async (host, order) => {
      using own = await startBackend();
      using evil = await startBackend();
      await using front = await startTestProxy();
      front.service("shop/web", [own.port]);
      front.service("evil/grab", [evil.port]);
      front.data("Secret", "evil/e", tlsSecretData(await createTestKeyPair("EVIL")));
      front.data("Secret", "shop/shop.example.com-kubun-tls", tlsSecretData(await createTestKeyPair("shop")));
      front.claims.put({ metadata: liveMeta({ name: "shop" }), spec: { host: "shop.example.com", namespace: "shop" } });
      const attack = () =>
        front.route("evil/grab", {
          host,
          tls: [{ hosts: ["*.example.com", "shop.example.com"], secretName: "e" }, { secretName: "e" }],
        });
      if (order === "before") attack();
      const shop = front.route("shop/web", { host: "shop.example.com", path: "/api" });
      if (order === "after") attack();
      const ask = (target: string) => sendRawRequest(front.tlsPort, { host: "shop.example.com", target, tls: {} });
      expect([await ask("/api"), await ask("/login")]).toMatchObject([
        { status: 200, certificate: "shop" },
        { status: 404 },
      ]);
      front.ingresses.delete(shop);
      expect([await ask("/api"), evil.seen]).toMatchObject([{ status: 404, certificate: "default" }, []]);
    },
  );
});

test("the proxy does not listen on a port that a LoadBalancer Service was granted", async () => {
  let taken: readonly number[] = [];
  await using front = await startTestProxy({ onPorts: (_ports, _hasIngresses, held) => (taken = [...held]) });
  const service = {
    metadata: { ...liveMeta({ name: "web" }), namespace: "shop" },
    spec: {},
    status: {
      conditions: [
        { type: loadBalancerCondition, status: "True" as const, reason: "", message: "", lastTransitionTime: "" },
      ],
      loadBalancer: { ingress: [{ ports: [{ port: 80, protocol: "TCP" as const }] }] },
    },
  };
  front.services.put(service);
  await Promise.resolve();
  expect(taken).toEqual([80]);
  front.services.put({ ...service, status: {} });
  await Promise.resolve();
  expect(taken).toEqual([]);
});
