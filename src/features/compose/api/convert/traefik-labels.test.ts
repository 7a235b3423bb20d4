/** `traefik-keys.txt` lists the keys of Traefik's reference for Docker labels, with `x` for each name. */
import { expect, test } from "bun:test";
import { convertTestProject } from "../test-project.ts";

const keys = (await Bun.file(`${import.meta.dir}/traefik-keys.txt`).text()).trim().split("\n");

/** The first match gives a value that differs from Traefik's default. */
const values: readonly (readonly [RegExp, string])[] = [
  [/\.rule$/, "Host(`b.example`)"],
  [/\.(sourcerange|excludedips)$/, "10.1.0.0/16"],
  [/\.(prefix|prefixes|path)$/, "/b"],
  [/\.address$/, "http://b.auth.svc/"],
  [/\.users$/, "bob:x"],
  [/server\.scheme$/, "h2c"],
  [/redirectscheme\.scheme$/, "ftp"],
  [/\.period$/, "1m"],
  [/\.(passhostheader|httponly|removeheader)$|redirectscheme\.permanent/, "false"],
  [/(port|bytes|size|seconds|maxage|average|burst|priority)$/, "42"],
  [/\.(rulesyntax|entrypoints|middlewares|service|regex|replacement|realm|name|domain|samesite)$/, "other"],
  [/./, "true"],
];

/** What a middleware needs before its other options mean anything. */
const required: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  basicauth: { users: "ada:x" },
  forwardauth: { address: "http://a.auth.svc/" },
  headers: { stsseconds: "1" },
  ipallowlist: { sourcerange: "10.0.0.0/8" },
  ipwhitelist: { sourcerange: "10.0.0.0/8" },
  ratelimit: { average: "1" },
  redirectregex: { regex: "a", replacement: "b" },
  redirectscheme: { scheme: "https" },
  stripprefix: { prefixes: "/a" },
};

/** These have their effect without changing an object. */
const implied = [
  // It matters only between routes that overlap, or for an https address.
  "http.routers.x.priority",
  "http.middlewares.x.forwardauth.tls.insecureskipverify",
  // kubun reads both versions.
  "http.routers.x.rulesyntax",
  // kubun always passes on the headers of its trusted proxies.
  "http.middlewares.x.forwardauth.trustforwardheader",
  // Browsers ignore HSTS over plain HTTP.
  "http.middlewares.x.headers.forcestsheader",
];

function resultOf(labels: Readonly<Record<string, string>>) {
  const prefixed = Object.fromEntries(Object.entries(labels).map(([key, value]) => [`traefik.${key}`, value]));
  const {
    keys: objects,
    get,
    warnings,
  } = convertTestProject(JSON.stringify({ services: { web: { image: "a", labels: prefixed } } }));
  return { routes: objects.filter((key) => /^(Ingress|Secret|Service)/.test(key)).map(get), warnings };
}

test("each key of Traefik's reference has an effect, or causes a warning", () => {
  const silent = keys.filter((key) => {
    const [, type] = /^http\.middlewares\.x\.(\w+)/.exec(key) ?? [];
    const needed = Object.entries(required[type!] ?? {}).map(([name, value]) => [
      `http.middlewares.x.${type}.${name}`,
      value,
    ]);
    const base = {
      "http.routers.x.rule": "Host(`a.example`)",
      ...(type && { "http.routers.x.middlewares": "x" }),
      ...Object.fromEntries(needed),
    };
    // A middleware that does nothing is the same as none.
    const before = resultOf(
      type && needed.length === 0 ? { "http.routers.x.rule": base["http.routers.x.rule"] } : base,
    );
    expect(before.warnings).toEqual([]);
    return Bun.deepEquals(before, resultOf({ ...base, [key]: values.find(([pattern]) => pattern.test(key))![1] }));
  });
  expect(keys.length).toBeGreaterThan(200);
  expect(silent.sort()).toEqual(implied.sort());
});

test.each([
  ["http.middlewares.x.digestauth.users", false],
  ["http.middlewares.x.ratelimit.sourcecriterion.requesthost", false],
  ["http.middlewares.x.chain.middlewares", false],
  ["http.middlewares.x.retry.attempts", true],
  ["http.middlewares.x.buffering.memrequestbodybytes", true],
])("with %s, which kubun cannot reproduce, the route is served: %p", (key, isServed) => {
  const { routes, warnings } = resultOf({
    "http.routers.x.rule": "Host(`a.example`)",
    "http.routers.x.middlewares": "x",
    [key]: "x",
  });
  expect([routes.some(({ kind }) => kind === "Ingress"), warnings.length]).toEqual([isServed, 1]);
});

test.each(["http.middlewares.unused.compress", "frontend.rule", "enable"])("traefik.%s alone causes a warning", (key) =>
  expect(resultOf({ [key]: "true" }).warnings).toEqual([expect.stringContaining("has no effect")]),
);
