import { expect, test } from "bun:test";
import { serveOnLoopback } from "#scripts/playground/server.ts";
import { buildPlayground, compressedScriptBytes } from "#scripts/playground/site.ts";

const site = await buildPlayground();

test("all scripts together are below 1.82 MB with gzip", () => {
  expect(compressedScriptBytes(site)).toBeLessThan(1_820_000);
});

test("no script uses the Bun API, which would indicate a missing defineHostComponent or defineHostFunction", () => {
  const uses = [...site.files].flatMap(
    ([name, text]) => (name.endsWith(".js") && String(text).match(/\bBun\.\w+/g)) || [],
  );
  // core-js detects its runtime.
  expect(uses.filter((use) => use !== "Bun.version")).toEqual([]);
});

test("no script imports a system module, and no content security policy allows a connection", () => {
  const importsOf = (text: string) => new Bun.Transpiler({ loader: "js" }).scanImports(text).map(({ path }) => path);
  const imports = [...site.files].flatMap(([name, text]) => (name.endsWith(".js") ? importsOf(text as string) : []));
  expect(imports.filter((path) => !site.files.has(path.replace("./", "assets/")))).toEqual([]);
  expect(site.contentSecurityPolicy).toStartWith("default-src 'none'");
  expect(site.contentSecurityPolicy).not.toContain("connect-src");
});

test("the local server serves only the playground, on loopback, and avoids a port that is in use", async () => {
  await using first = serveOnLoopback(site, 0);
  await using second = serveOnLoopback(site, first.port!);
  expect(second.port).not.toBe(first.port);
  expect(second.hostname).toBe("127.0.0.1");
  const [, script] = /<script type="module" src="(.*?)"/.exec(await (await fetch(second.url)).text())!;
  expect((await fetch(second.url.href + script!)).headers.get("content-type")).toStartWith("text/javascript");
  expect((await fetch(`${second.url.href}package.json`)).status).toBe(404);
});
