/** For any request target, the path that a real backend sees must belong to the matched route. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import * as fc from "fast-check";
import { findGo } from "#scripts/go-binaries.ts";
import { mustRun } from "#scripts/run.ts";
import { sendRawRequest } from "../integration/ingress/raw-http.ts";
import { startTestProxy } from "../integration/ingress/test-proxy.ts";
import { freePort } from "../support/free-ports.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { noNginx, serve, startNginx } from "./nginx.ts";

const source = (extension: string): string => join(import.meta.dir, "backends", `paths.${extension}`);

/** Each backend responds with its interpretations of the path, separated by NUL bytes. */
const backends: Readonly<Record<string, (port: number) => Promise<AsyncDisposable>>> = {
  nginx: (port) => startNginx({ port, http: `server { listen ${port}; return 200 $uri; }` }),
  "Node.js": (port) => serve(["node", source("mjs"), String(port)], port),
  Python: (port) => serve(["python3", source("py"), String(port)], port),
  async Go(port) {
    const binary = join(testDirectory(), "paths");
    await mustRun([await findGo(), "build", "-o", binary, source("go")]);
    return serve([binary, String(port)], port);
  },
};

const separators = ["/", "/", "/", "//", "%2f", "%2F", "\\", "%5c", "%252f", ";", ";a/", "/;/", "?", "#", "%3f", "%23"];
const elements = [
  "public",
  "admin",
  "admin",
  "%61dmin",
  "x",
  "",
  ".",
  "..",
  "..",
  "%2e%2E",
  ".%2e",
  "..;",
  "%252e%252e",
];
const oddities = ["%00", "%09", "%0a", "%20", "%c0%ae", "%c0%af", "%ef%bc%8f", "%e9", "%", "%u002e", "...", "@", ":"];
const element = fc.oneof({ weight: 8, arbitrary: fc.constantFrom(...elements) }, fc.constantFrom(...oddities));
const targets = fc
  .tuple(
    fc.constantFrom("/public", "/public", "/x", "/", "http://a.test/public", "//a.test"),
    fc.array(fc.tuple(fc.constantFrom(...separators), element), { maxLength: 4 }),
    fc.constantFrom("", "/admin", "/admin/x"),
  )
  .map((parts) => parts.flat(2).join(""));

const isBelow = (prefix: string, path: string): boolean => `${path}/`.startsWith(`${prefix}/`);

describe.skipIf(cannotRun(noNginx))("the path as parsed by the backend", () => {
  test.each(Object.entries(backends))("is allowed by its route, with %s", async (_, start) => {
    const port = freePort();
    await using _backend = await start(port);
    await using front = await startTestProxy();
    front.service("app", [port]);
    // One host exposes only a subpath, one hides a subpath, and one rewrites its subpath.
    front.route("part", { host: "a.test", path: "/public", service: "app" });
    front.route("open", { host: "b.test", service: "app" });
    front.route("hidden", { host: "b.test", path: "/admin", service: "none" });
    const annotations = { "rewrite-target": "/public/$1" };
    front.route("moved", { host: "c.test", path: "/public(.*)", service: "app", annotations });
    const mayBe = {
      "a.test": (path: string) => isBelow("/public", path),
      "b.test": (path: string) => !isBelow("/admin", path),
      "c.test": (path: string) => isBelow("/public", path),
    };
    let served = 0;
    const property = fc.property(targets, async (target) => {
      for (const [host, isAllowed] of Object.entries(mayBe)) {
        const { status, text } = await sendRawRequest(front.port, { host, target: target.replace("a.test", host) });
        if (status !== 200) continue;
        served++;
        expect([host, text.split("\0").filter((path) => !isAllowed(path))]).toEqual([host, []]);
      }
    });
    await fc.assert(property, { numRuns: 1_000, examples: [["/public//../admin/x"], ["/%2fadmin/x"]] });
    expect(served).toBeGreaterThan(300);
  });
});
