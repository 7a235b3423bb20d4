/** Sends requests through the proxy to the routes that `x-kubun` describes. */
import { describe, expect, test } from "bun:test";
import { Validator } from "@cfworker/json-schema";
import { composeFileSchema } from "#features/compose/api/index.ts";
import { convertTestProject } from "#features/compose/api/test-project.ts";
import { basicAuthHeader, startBackend } from "../ingress/raw-http.ts";
import { serveProject } from "./served-project.ts";

const fileOf = (extension: object, more: object = {}, rest: object = {}) => ({
  services: { web: { image: "a", "x-kubun": { host: "a.test", ...extension }, ...more } },
  ...rest,
});
const as = (user: string, password: string) => ({ headers: basicAuthHeader(`${user}:${password}`) });

test("paths have their own ports and redirects, and match whole segments", async () => {
  const paths = {
    "/": { redirect: "/app" },
    "/api": { port: 9000, strip: true },
    "/api/v2": null,
    "/doc": { redirect: "/docs" },
  };
  await using site = await serveProject(fileOf({ redirect_from: "www.a.test", port: 8000, paths }));
  const expected = {
    "a.test/": "302 https://a.test/app",
    "a.test/app": "web:8000 /app",
    "a.test/api": "web:9000 /",
    "a.test/api/x?y": "web:9000 /x?y",
    "a.test/api/v2/x": "web:9000 /v2/x",
    "a.test/apiary": "web:8000 /apiary",
    "a.test/doc/x": "302 https://a.test/docs",
    "a.test/docs": "web:8000 /docs",
    "www.a.test/x?y": "308 https://a.test/x?y",
  };
  expect([await site.answers(expected), site.warnings]).toEqual([expected, []]);
});

test("only the listed paths are served, so services can share a host", async () => {
  const api = { image: "a", "x-kubun": { host: ["a.test", "b.test"], paths: { "/api": null } } };
  await using site = await serveProject({ services: { ...fileOf({}).services, api } });
  const expected = { "a.test/": "web:80 /", "a.test/api/x": "api:80 /api/x", "b.test/": "404" };
  expect(await site.answers(expected)).toEqual(expected);
  expect(site.project.get("api")!.urls).toEqual(["https://a.test/api/", "https://b.test/api/"]);
});

test("no spelling of a protected path, and no path below it, is open", async () => {
  const paths = {
    "/": null,
    "/admin": { password: "${PW}" },
    "/admin/api": { port: 81 },
    "/admin/open": { password: false },
  };
  await using site = await serveProject(fileOf({ paths }), { ".env": "PW='ä: b'" });
  for (const path of ["admin", "admin/", "ADMIN/x", "/admin", "%61dmin", "x/../admin", "admin/api/x", "Admin/open"])
    expect([path, await site.answer(`a.test/${path}`)]).toEqual([path, "401"]);
  expect(await site.answer("a.test/admin/open")).toBe("web:80 /admin/open");
  expect(await site.answer("a.test/admin/api/x", as("admin", "ä: b"))).toBe("web:81 /admin/api/x");
  expect(await site.answer("a.test/admin", as("admin", "ä"))).toBe("401");
});

test.each<[object, object]>([
  [{ allow: "0.0.0.0/0" }, { allow: "10.9.9.9" }],
  [{}, { allow: "10.9.9.9", login: false }],
])("below %j, the path with %j is protected in any letter case", async (top, own) => {
  await using site = await serveProject(fileOf({ ...top, paths: { "/": null, "/admin": own } }));
  expect(await site.answer("a.test/ADMIN")).toBe("403");
});

const stripping = {
  "traefik.http.routers.a.rule": "Host(`a.test`) && PathPrefix(`/admin`)",
  "traefik.http.routers.a.middlewares": "s",
  "traefik.http.middlewares.s.stripprefix.prefixes": "/admin",
};

test("a stripped prefix does not lead around a path's password", async () => {
  await using site = await serveProject(
    fileOf({ host: undefined, paths: { "/admin": { password: "p" } } }, { labels: stripping }),
  );
  expect(await site.answer("a.test/adminusers")).toBe("401");
});

test.each([
  [
    { "traefik.http.routers.a.rule": "Host(`a.test`)" },
    { host: "a.test", paths: { "/admin": { password: "p" } } },
    {},
    "takes the requests",
  ],
  [
    { "traefik.http.services.s.loadbalancer.server.port": "80" },
    { password: "p" },
    { "traefik.http.routers.a.rule": "Host(`a.test`)", "traefik.http.routers.a.service": "s" },
    "leads to this service",
  ],
])("a password that another service would leave unused is rejected: %#", (ofOther, extension, labels, message) => {
  const services = { other: { image: "a", labels: ofOther }, web: { image: "a", labels, "x-kubun": extension } };
  expect(() => convertTestProject(JSON.stringify({ services }))).toThrow(message);
});

test.each(["sesame", "sesame\n", "\uFEFFsesame\r\n"])("a password comes from the secret file %j", async (text) => {
  const file = fileOf({ user: "ada", password: { secret: "pw" } }, {}, { secrets: { pw: { file: "pw.txt" } } });
  await using site = await serveProject(file, { "pw.txt": text });
  expect([await site.answer("a.test/"), await site.answer("a.test/", as("ada", "sesame"))]).toEqual([
    "401",
    "web:80 /",
  ]);
});

test("allow lists and limits are enforced", async () => {
  const paths = { "/lan": { allow: ["10.0.0.0/8"] }, "/rate": { rate_limit: "2/h" }, "/": { max_body: "1k" } };
  await using site = await serveProject(fileOf({ paths }));
  expect(await site.answer("a.test/lan")).toBe("403");
  for (const status of [200, 200, 429]) expect((await site.ask("a.test/rate/x")).status).toBe(status);
  expect(await site.answer("a.test/", { method: "POST", body: "x".repeat(1025) })).toBe("413");
  expect(
    site.proxy.failedRequests
      .list("shop", site.keys)
      .map(({ status, path, cause }) => `${status} ${path} ${cause}`)
      .sort(),
  ).toEqual([
    "403 /lan The address 127.0.0.1 is not allowed.",
    "413 / The request body is limited to 1024 bytes.",
    "429 /rate/x This address has sent too many requests.",
  ]);
  expect(site.proxy.failedRequests.list("other", site.keys)).toEqual([]);
});

test("sticky and compress change the response", async () => {
  await using site = await serveProject(fileOf({ sticky: true, compress: true }));
  expect((await site.ask("a.test/", { headers: { "accept-encoding": "gzip" } })).headers).toMatchObject({
    "content-encoding": "gzip",
    "set-cookie": expect.stringContaining("HttpOnly"),
  });
  expect(site.keys.filter((key) => key.startsWith("Ingress"))).toEqual(["Ingress/web"]);
});

test("a maintenance page shows its text as text, and does not fail a release", async () => {
  await using site = await serveProject(fileOf({ maintenance: "<b>곧 돌아옵니다" }));
  expect(await site.ask("a.test/x", { headers: { accept: "text/html" } })).toMatchObject({
    status: 503,
    text: expect.stringContaining("&lt;b&gt;"),
  });
  expect(await site.proxy.checkRoutes({ namespace: "shop", name: "web", generation: 0 })).toBeUndefined();
});

describe("the shared login", () => {
  const labels = { "traefik.http.routers.a.rule": "Host(`a.test`)" };

  test.each([
    ["a host", fileOf({ login: true })],
    ["a host that a label routes too", fileOf({ login: true }, { labels })],
    ["a label's route", fileOf({ host: undefined, login: true }, { labels })],
    ["a path of a label's route", fileOf({ host: undefined, paths: { "/x": { login: true } } }, { labels })],
  ])("protects %s, which is closed until an administrator names the service", async (_, file) => {
    await using site = await serveProject(file);
    const page = { status: 403, headers: { "content-type": "text/html" }, body: "<form>" };
    using auth = await startBackend(({ headers }) =>
      headers.cookie ? { status: 202, headers: { "x-user": "ada" } } : page,
    );
    site.service("guarded/auth", [auth.port]);
    expect(await site.ask("a.test/x")).toMatchObject({
      status: 503,
      text: expect.stringContaining("no login service"),
    });
    site.settings({
      "kubun.dev/global-auth-url": "http://auth.guarded.svc/",
      "kubun.dev/global-auth-response-headers": "X-User",
    });
    expect(await site.ask("a.test/x", { headers: { "x-auth-request-redirect": "/" } })).toMatchObject({
      status: 403,
      headers: page.headers,
      text: page.body,
    });
    expect(auth.seen[0]!.headers).toMatchObject({ "x-forwarded-host": "a.test", "x-forwarded-uri": "/x" });
    expect(auth.seen[0]!.headers).not.toHaveProperty("x-auth-request-redirect");
    const { headers } = await site.ask("a.test/x", { headers: { cookie: "s=1", "x-user": "root" } });
    expect(JSON.parse(String(headers["x-seen"]))).toMatchObject({ "x-user": "ada" });
  });

  test("and a label's own authentication together close the route", async () => {
    const own = {
      "traefik.http.routers.a.middlewares": "m",
      "traefik.http.middlewares.m.forwardauth.address": "http://a.b.svc/",
    };
    await using site = await serveProject(fileOf({ login: true }, { labels: { ...labels, ...own } }));
    expect([await site.answer("a.test/"), site.warnings.join()]).toEqual([
      "404",
      expect.stringContaining("not served"),
    ]);
  });
});

test.each<[object, string]>([
  [{ password: "${UNSET}" }, "x-kubun.password: the password is empty"],
  [{ password: 1234 }, "put a number in quotes"],
  [{ password: { secret: "none" } }, "declare none under the top-level key secrets"],
  [{ allow: "" }, "is not an address"],
  [{ allow: [] }, "the value must be an address"],
  [{ login: "yes" }, "true or false"],
  [{ rate_limit: "fast" }, "such as 10/s"],
  [{ host: undefined, login: true }, "applies only to a route"],
  [{ paths: { "/admin*": null } }, "write a plain path"],
  [{ paths: { "/a": { logon: true } } }, "x-kubun.paths./a.logon: kubun has no such key"],
  [{ paths: { "/a": { redirect: "/a/b" } } }, "would redirect to itself"],
  [{ paths: { "/a": { user: "bob" } } }, "needs a password"],
  [{ redirect_from: "a.test" }, "list them only here"],
])("%j is rejected", (extension, message) =>
  expect(() => convertTestProject(JSON.stringify(fileOf(extension)))).toThrow(message),
);

test.each<[object, string]>([
  [fileOf({ login: true }, { ports: ["8080:80"] }), "without the protection of its route"],
  [
    fileOf({ paths: { "/": null, "/v1": { strip: true }, "/admin": { login: true } } }),
    "a.test/v1 also leads to what a.test/admin protects",
  ],
  [
    {
      services: {
        ...fileOf({ login: true }, { network_mode: "service:vpn" }).services,
        vpn: { image: "a", ports: ["8080:80"] },
      },
    },
    "reaches web without the protection",
  ],
  [fileOf({ paths: { "/admin": { login: true } } }), 'add "/: {}"'],
])("%j causes a warning", (file, message) =>
  expect(convertTestProject(JSON.stringify(file)).warnings).toEqual([expect.stringContaining(message)]),
);

test("the schema for editors accepts the keys, and finds a misspelled one", () => {
  const validator = new Validator(structuredClone(composeFileSchema()));
  const isValid = (paths: object) => validator.validate(fileOf({ paths })).valid;
  expect([isValid({ "/": null, "/a": { login: true } }), isValid({ "/a": { logon: true } })]).toEqual([true, false]);
});
