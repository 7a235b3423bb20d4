/** The registry's behavior follows containerd's core/remotes/docker, and Docker Hub's docker-hub/usage/pulls.md. */
import { describe, expect, test } from "bun:test";
import {
  buildImage,
  createTestImageService,
  expectImageError,
  newScratchDirectory,
  serveImage,
  sha256,
  tarOf,
} from "#test/support/registry.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { choosePlatform } from "./manifest.ts";

type Override = (request: Request, url: URL) => Response | false;

function serve(override: Override = () => false, script = "echo one > file") {
  const image = buildImage([tarOf(script)]);
  const { content } = serveImage(image);
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request) {
      const url = new URL(request.url);
      const body = content.get(url.pathname)?.body;
      return (
        override(request, url) ||
        (body
          ? new Response(body, { headers: { "docker-content-digest": sha256(body) } })
          : new Response("", { status: 404 }))
      );
    },
  });
  const { host, origin } = server.url;
  return {
    content,
    host,
    origin,
    name: `${host}/x:1`,
    id: sha256(image.config),
    [Symbol.dispose]: () => void server.stop(true),
  };
}

/** Gitea sends a Basic challenge after the Bearer one. */
const requireToken: Override = (request, url) => {
  if (url.pathname === "/token") return Response.json({ token: "t" });
  const headers = [`Bearer realm="${url.origin}/token",service=gitea`, 'Basic realm="Gitea Container Registry"'];
  const challenges = headers.map((each): [string, string] => ["www-authenticate", each]);
  return request.headers.get("authorization") !== "Bearer t" && new Response("", { status: 401, headers: challenges });
};

describe.skipIf(cannotRun(noRoot))("a pull", () => {
  test("answers the Bearer challenge among several", async () => {
    using registry = serve(requireToken);
    expect(await createTestImageService().pull(registry.name, {})).toBe(registry.id);
  });

  test("gets a token from the registry that it is redirected to, and keeps the password from it", async () => {
    const seen: (string | null)[] = [];
    using target = serve(
      (request, url) => seen.push(request.headers.get("authorization")) > 0 && requireToken(request, url),
    );
    using vanity = serve((_, url) => Response.redirect(target.origin + url.pathname, 307));
    const registries = () => ({ mirrors: {}, hosts: { [target.host]: {} }, usesOnlyMirrors: false });
    const service = createTestImageService(newScratchDirectory(), { registries });
    expect(await service.pull(vanity.name, { auth: { username: "u", password: "p" } })).toBe(target.id);
    expect(new Set(seen)).toEqual(new Set([null, "Bearer t"]));
  });

  test("of an unchanged tag costs no quota, even after a day's restarts", async () => {
    let pulls = 0;
    using registry = serve(({ method }, { pathname }) => {
      if (method === "GET" && pathname.includes("/manifests/")) pulls++;
      return false;
    });
    const service = createTestImageService();
    for (let minute = 0; minute < 24 * 60; minute++) await service.pull(registry.name, {});
    expect(pulls).toBe(1);

    using next = serve(undefined, "echo two > file");
    for (const [path, blob] of next.content) registry.content.set(path, blob);
    expect([await service.pull(registry.name, {}), pulls]).toEqual([next.id, 2]);
  });

  test("of an image that the node has still needs the registry's consent", async () => {
    let isDenied = false;
    const errors = [{ code: "DENIED", message: "the token has expired" }];
    using registry = serve(() => isDenied && Response.json({ errors }, { status: 403 }));
    const service = createTestImageService();
    await service.pull(registry.name, {});
    isDenied = true;
    expect((await expectImageError(service.pull(registry.name, {}))).message).toEndWith("the token has expired");
  });

  test.each([408, 429, 500, 503, 504])("repeats a request that got %d", async (status) => {
    const failed = new Set<string>();
    using registry = serve(
      (_, { pathname }) => !failed.has(pathname) && failed.add(pathname) && new Response("", { status }),
    );
    expect(await createTestImageService().pull(registry.name, {})).toBe(registry.id);
  });
});

test.each([
  ["amd64", "amd64/v4 amd64", "amd64"],
  ["amd64", "386 amd64/v1", "amd64/v1"],
  ["amd64", "amd64/v3 386", "386"],
  ["amd64", "amd64/v2", undefined],
  ["arm64", "arm64/v9 arm/v7 arm64/v8", "arm64/v8"],
  ["arm64", "arm/v6 arm/v7", "arm/v7"],
])("%s chooses among %s", (own, offered, chosen) => {
  const manifests = offered.split(" ").map((digest) => {
    const [architecture, variant] = digest.split("/") as [string, string?];
    return { digest, mediaType: "", size: 1, annotations: {}, platform: { os: "linux", architecture, variant } };
  });
  expect(choosePlatform(manifests, { os: "linux", architecture: own })?.digest).toBe(chosen as string);
});
