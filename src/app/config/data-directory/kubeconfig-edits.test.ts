import { expect, test } from "bun:test";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseKubeconfigDocument } from "#api/client/index.ts";
import { dumpYaml } from "#api/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { withUserEdits } from "./kubeconfig.ts";

const path = join(testDirectory(), "admin.kubeconfig");

const generate = (certificate: string, servers: readonly string[], id = "id-1") =>
  dumpYaml({
    clusters: servers.map((name) => ({
      name,
      cluster: { server: `https://${name}`, extensions: [{ name: "kubun.dev/cluster", extension: { id } }] },
    })),
    users: [{ name: "admin", user: { "client-certificate-data": certificate } }],
    contexts: servers.map((name) => ({ name, context: { cluster: name, user: "admin" } })),
    "current-context": servers[0],
  });

const renewed = generate("new", ["m1", "m3"]);

function rewrite(present: string): string {
  writeFileSync(path, present);
  return withUserEdits(path, renewed, "id-1");
}

test("a rewritten kubeconfig keeps the user's namespace, impersonation, entries and current context", () => {
  const edited = parseKubeconfigDocument(generate("old", ["m1", "m2"]));
  edited.contexts[0]!.context!["namespace"] = "shop";
  edited.users[0]!.user!["as"] = "nobody";
  edited.users.push({ name: "ann", user: { token: "secret" } });
  edited.contexts.push({ name: "ann", context: { cluster: "m1", user: "ann" } });

  const text = rewrite(dumpYaml({ ...edited, "current-context": "ann" }));
  expect(parseKubeconfigDocument(text)).toMatchObject({
    clusters: [{ name: "m1" }, { name: "m3" }],
    users: [{ name: "admin", user: { "client-certificate-data": "new", as: "nobody" } }, { name: "ann" }],
    contexts: [{ name: "m1", context: { namespace: "shop" } }, { name: "m3" }, { name: "ann" }],
    "current-context": "ann",
  });
  expect(rewrite(text)).toBe(text);
});

test.each([
  ["has no edits", generate("old", ["m1", "m2"])],
  ["selects a server that has left", generate("old", ["m2"])],
  ["describes another cluster", generate("old", ["other"], "id-2")],
  ["names a missing administrator", renewed.replace("user: admin", "user: admim")],
  ["is damaged", "id-1: ["],
])("a kubeconfig that %s is replaced", (_, present) => {
  expect(rewrite(present)).toBe(renewed);
});

test("the stump of a truncated entry is not taken for the user's", () => {
  const stump = "- cluster:\n    certificate-authority-data: LS0tL";
  expect(
    rewrite(
      `clusters:\n- cluster: {extensions: [{name: kubun.dev/cluster, extension: {id: id-1}}]}\n  name: m1\n${stump}`,
    ),
  ).toBe(renewed);
});

test("edits are not read through a symlink, which another user could have planted", () => {
  writeFileSync(path, generate("old", ["m3"]));
  symlinkSync(path, `${path}.link`);
  expect(withUserEdits(`${path}.link`, renewed, "id-1")).toBe(renewed);
});

test("a recovered cluster, which has a new ID and the same CA, keeps the user's entries", () => {
  const withCa = (text: string) => {
    const document = parseKubeconfigDocument(text);
    for (const { cluster } of document.clusters) cluster!["certificate-authority-data"] = "ca";
    return document;
  };
  const edited = withCa(generate("old", ["m1", "m2"], "id-0"));
  edited.users.push({ name: "ann", user: { token: "secret" } });
  writeFileSync(path, dumpYaml(edited));
  const text = withUserEdits(path, dumpYaml(withCa(renewed)), "id-1");
  expect([text.includes("secret"), text.includes("id-0")]).toEqual([true, false]);
});
