/** Attacks by other local users, web pages and tenants on the `agent dashboard` server and on WebSocket tokens. */
import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { defaultAuthSettings } from "#apiserver/auth-settings.ts";
import { cannotRun, noRoot } from "../support/skip.ts";
import { tokenProtocol } from "#api/index.ts";
import { FailoverUpstream } from "#cli/connection/failover.ts";
import { startLocalServer } from "#cli/dashboard/local-server.ts";
import { signInCodeTtlMs, SignInStore } from "#cli/dashboard/sign-in-store.ts";
import { mergePatch, pod } from "../integration/apiserver/fixtures.ts";
import { startServer } from "../integration/apiserver/harness.ts";

describe("agent dashboard", () => {
  /** Requests that reached the API server. */
  const arrived: { readonly path: string; readonly headers: Record<string, string> }[] = [];
  const upstream = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request, server) {
      const path = new URL(request.url).pathname;
      arrived.push({ path, headers: request.headers.toJSON() });
      if (path === "/socket" && server.upgrade(request)) return undefined;
      if (path === "/redirect") return Response.redirect("/stolen");
      return new Response("answer", { headers: { "set-cookie": "a=b", "cache-control": "max-age=60" } });
    },
    websocket: { message: (socket, message) => void socket.send(message) },
  });
  let reuses = 0;
  const local = startLocalServer({
    server: upstream.url.origin,
    upstream: new FailoverUpstream({
      server: upstream.url.origin,
      kubeconfig: "",
      credentials: { token: "of-kubeconfig" },
    }),
    port: 0,
    onReuse: () => reuses++,
  });
  const send = (path: string, init: RequestInit = {}) =>
    fetch(`http://127.0.0.1:${local.port}${path}`, { redirect: "manual", ...init });
  const newCode = () => local.newLink().split("#code=")[1]!;
  const redeem = (code: string) => send("/session", { method: "POST", body: code });
  const signIn = async (code = newCode()) => ((await (await redeem(code)).json()) as { secret: string }).secret;
  const as = (secret: string, more = {}) => ({ headers: { authorization: `Bearer ${secret}`, ...more } });
  const openSocket = (...protocols: string[]) =>
    new WebSocket(`ws://127.0.0.1:${local.port}/socket`, ["v4.channel.k8s.io", ...protocols]);
  const next = (socket: WebSocket, type: string) => new Promise((resolve) => socket.addEventListener(type, resolve));

  beforeEach(() => void arrived.splice(0));
  afterAll(() => Promise.all([local[Symbol.asyncDispose](), upstream.stop(true)]));

  test.skipIf(cannotRun(noRoot))("the link in the arguments of the browser is useless to another user", async () => {
    const code = local.newOwnLink().split("#code=")[1]!;
    const script = `
      process.setuid(65534);
      const response = await fetch("http://127.0.0.1:${local.port}/session", { method: "POST", body: "${code}" });
      console.log(await response.text());`;
    expect(await Bun.spawn([process.execPath, "-e", script]).stdout.text()).toContain("is for another user");
    expect((await redeem(code)).status).toBe(200);
  });

  test("nothing reaches the API without the secret", async () => {
    const secret = await signIn();
    const attempts = [
      send("/api/v1/secrets"),
      send("/api/v1/secrets", as("guess")),
      send("/api/v1/secrets", as(newCode())),
      send("/api/v1/secrets", as("of-kubeconfig")),
      send(`/api/v1/secrets?token=${secret}`, { headers: { cookie: `kubun.token=${secret}` } }),
      send("/api/v1/secrets", { method: "OPTIONS", headers: { origin: "https://evil.test" } }),
      send("/ui/%2e%2e/api/v1/secrets"),
      send("/ui/", { method: "POST" }),
      redeem("guess"),
    ];
    expect((await Promise.all(attempts)).map(({ status }) => status)).toEqual(attempts.map(() => 401));
    await Promise.all([openSocket(), openSocket(tokenProtocol("guess"))].map((socket) => next(socket, "close")));
    expect(arrived).toEqual([]);
  });

  test("a DNS rebinding request is rejected", async () => {
    expect((await send("/api", as(await signIn(), { host: `127.0.0.1.evil.test:${local.port}` }))).status).toBe(400);
    expect(arrived).toEqual([]);
  });

  test("the files of the dashboard are fetched without credentials", async () => {
    await send("/ui/..%2fapi/v1/secrets");
    expect(arrived.map(({ headers }) => headers["authorization"])).toEqual([undefined]);
  });

  test("the API server receives the kubeconfig credentials, never the browser's", async () => {
    const answer = await send("//evil.test/api", as(await signIn(), { "impersonate-user": "root", cookie: "a=b" }));
    expect(arrived).toMatchObject([{ headers: { authorization: "Bearer of-kubeconfig" } }]);
    expect(Object.keys(arrived[0]!.headers).filter((name) => /impersonate|cookie/.test(name))).toEqual([]);
    expect([answer.headers.get("set-cookie"), answer.headers.get("cache-control")]).toEqual([
      null,
      expect.stringContaining("no-store"),
    ]);
  });

  test("a redirect of a tenant's server is not followed with the credentials", async () => {
    expect((await send("/redirect", as(await signIn()))).status).toBe(302);
    expect(arrived.map(({ path }) => path)).toEqual(["/redirect"]);
  });

  test("an attacker who uses a sign-in link first loses the session and terminal when the owner opens the link", async () => {
    const code = newCode();
    const stolen = await signIn(code);
    const other = await signIn();
    const socket = openSocket(tokenProtocol(stolen));
    await next(socket, "open");
    socket.send(new Uint8Array([1]));
    await next(socket, "message");
    const closed = next(socket, "close");
    expect([(await redeem(code)).status, reuses]).toEqual([401, 1]);
    await closed;
    expect([(await send("/api", as(stolen))).status, (await send("/api", as(other))).status]).toEqual([401, 200]);
  });

  test("a session secret is revoked at sign-out, and a link expires after ten minutes", async () => {
    const secret = await signIn();
    await send("/session", { method: "DELETE", ...as(secret) });
    expect((await send("/api", as(secret))).status).toBe(401);
    const signIns = new SignInStore({ randomText: () => crypto.randomUUID(), hash: (text) => text });
    expect([signInCodeTtlMs - 1, signInCodeTtlMs].map((nowMs) => signIns.redeem(signIns.issue(0), nowMs).type)).toEqual(
      ["signedIn", "unknown"],
    );
  });
});

// oxlint-disable-next-line typescript/no-misused-promises -- Bun awaits this callback, although its type returns void.
describe("a tenant's pod behind pods/proxy", async () => {
  const received: string[] = [];
  const hostile = ({ headers }: { readonly headers: unknown }) => {
    received.push(JSON.stringify(headers));
    return Promise.resolve(
      new Response("page", { headers: { "service-worker-allowed": "/", "content-security-policy": "default-src *" } }),
    );
  };
  const authentication = { ...defaultAuthSettings.authentication, anonymous: { enabled: true } };
  const api = await startServer({
    transport: { send: hostile, upgrade: hostile },
    access: { ...defaultAuthSettings, authentication },
  });
  afterAll(() => api[Symbol.asyncDispose]());
  const core = "/api/v1/namespaces/default";
  const path = `${core}/pods/p/proxy/`;
  await api.call("POST", `${core}/serviceaccounts`, { metadata: { name: "default" } });
  await api.call("POST", `${core}/pods`, pod("p"));
  await api.call("PATCH", `${core}/pods/p/status`, { status: { podIP: "10.42.0.9" } }, mergePatch);
  const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
  await api.call("POST", `${rbac}/rolebindings`, {
    metadata: { name: "open" },
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: ["system:anonymous", "system:serviceaccount:default:default"].map((name) => ({ kind: "User", name })),
  });
  const { token } = (await api.call("POST", `${core}/serviceaccounts/default/token`, { spec: {} })).body.status;
  const upgrade = (...protocols: string[]) => {
    const headers = { upgrade: "websocket", "sec-websocket-protocol": protocols.join(", ") };
    return api.server.upgrade(new Request(`https://api.test${path}`, { headers }), undefined) as Promise<Response>;
  };

  test("its pages are in a sandbox, unless they come through kubectl proxy", async () => {
    const headers = { "x-forwarded-for": "127.0.0.1" };
    const answers = await Promise.all(
      [{}, { user: null }, { user: null, headers }, { headers }].map((options) =>
        api.call("GET", path, undefined, options),
      ),
    );
    const isHarmless = (answer: (typeof answers)[number]) =>
      /, sandbox (?!.*same-origin)/.test(answer.headers.get("content-security-policy")!) &&
      !answer.headers.has("service-worker-allowed");
    expect(answers.map(isHarmless)).toEqual([true, true, true, false]);
  });

  test("it does not get the token of a WebSocket", async () => {
    expect((await upgrade("chat", tokenProtocol(token))).status).toBe(200);
    expect(received.at(-1)).toContain('"sec-websocket-protocol","chat"');
    expect(received.at(-1)).not.toMatch(/bearer/i);
  });

  test("an invalid, malformed or duplicate token is rejected, not treated as anonymous", async () => {
    const offers = [
      [tokenProtocol("wrong")],
      [`${tokenProtocol("")}!`],
      [tokenProtocol("a\nb")],
      [tokenProtocol(token), tokenProtocol(token)],
    ];
    expect((await Promise.all(offers.map((each) => upgrade("chat", ...each)))).map(({ status }) => status)).toEqual([
      401, 401, 401, 401,
    ]);
  });
});
