import { expect, test } from "bun:test";
import { buildPlayground, compressedScriptBytes } from "#scripts/playground/site.ts";

const site = await buildPlayground();

test("all scripts together are below 1.59 MB with gzip", () => {
  expect(compressedScriptBytes(site)).toBeLessThan(1_590_000);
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
