import { expect, test } from "bun:test";
import { defaultConfigMapsPath as path } from "./fixtures.ts";
import { startServer } from "./harness.ts";

const manifest = (name: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`;
const warning = expect.stringContaining("only the first YAML document");

const writes = [
  ["POST", path, "application/yaml", 201],
  ["PUT", `${path}/a`, "application/yaml", 200],
  ["PATCH", `${path}/a`, "application/apply-patch+yaml", 200],
] as const;

test.each([
  ["a second object", `---\n${manifest("b")}`, warning],
  ["an object after an empty document", `---\n---\n${manifest("b")}`, warning],
  ["a large second object", `---\n${manifest("b")}data: {a: ${"x".repeat(900_000)}}\n`, warning],
  ["empty documents and comments", "---\n# nothing\n---\n", null],
  ["a separator in a string", "data:\n  file: |\n    a: 1\n    ---\n    b: 2\n", null],
])("a YAML body with %s writes its first object, and warns if it drops another", async (_what, rest, expected) => {
  await using api = await startServer();
  const body = `# comment\n---\n${manifest("a")}${rest}`;

  for (const [method, target, type, code] of writes) {
    const url = `${target}?fieldManager=test&fieldValidation=Strict`;
    const response = await api.call(method, url, body, { headers: { "content-type": type } });
    expect([method, response.code, response.headers.get("warning")]).toEqual([method, code, expected]);
  }

  expect((await api.call("GET", `${path}/b`)).code).toBe(404);
});
