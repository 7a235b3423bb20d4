import { expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { backupHookOf } from "./hooks.ts";
import { HostedRepositories } from "./hosted-repositories.ts";

const pod = (prefix: string, fields: Record<string, string>) => ({
  metadata: namespacedMeta({
    namespace: "shop",
    name: "db",
    annotations: Object.fromEntries(
      Object.entries(fields).map(([name, value]) => [`${prefix}hook.backup.velero.io/${name}`, value]),
    ),
  }),
  spec: { containers: [] },
});

test("hooks use Velero's annotations and defaults", () => {
  expect(backupHookOf(pod("", { command: "/bin/sync" }), "pre")).toMatchObject({
    command: ["/bin/sync"],
    container: "",
    timeoutMs: 30_000,
    mayFail: false,
  });
  const post = pod("post.", { command: '["a", "b c"]', container: "x", timeout: "5m", "on-error": "Continue" });
  expect(backupHookOf(post, "post")).toMatchObject({
    command: ["a", "b c"],
    container: "x",
    timeoutMs: 300_000,
    mayFail: true,
  });
  expect(backupHookOf(post, "pre")).toBeUndefined();
});

test.each([
  ["command", "[sh, -c]"],
  ["command", "[]"],
  ["timeout", "2h"],
  ["on-error", "ignore"],
])("a hook with the %s %s is an error, and never skipped", (name, value) => {
  expect(() => backupHookOf(pod("pre.", { command: "sync", [name]: value }), "pre")).toThrow(
    `pre.hook.backup.velero.io/${name} of the pod shop/db`,
  );
});

test("a repository is served for a minute after access is granted, and never outside its directory", () => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs };
  const kept = new HostedRepositories({
    keepDamaged: async () => undefined,
    clock,
    directory: "/kept",
    list: async () => ({ snapshotIds: [] }),
  });
  const grant = { token: "t".repeat(48), name: "m2", access: "append" } as const;
  for (const wrong of [{ name: ".." }, { name: "a/b" }, { token: "" }])
    expect(() => kept.grant({ ...grant, ...wrong })).toThrow("invalid");
  kept.grant(grant);
  expect([kept.find(grant.token), kept.find("")]).toEqual([{ directory: "/kept/m2", access: "append" }, undefined]);
  nowMs = 60_001;
  expect(kept.find(grant.token)).toBeUndefined();
});
