import { expect, test } from "bun:test";
import { HealthChecks, serverHealthChecks, type StartupStep } from "./health.ts";

test("a post-start hook's health check fails until its startup step completes", async () => {
  const completed = new Set<StartupStep>(["cache"]);
  const health = new HealthChecks(serverHealthChecks({} as never, { isOpen: true, completed }));
  const codeOf = async (hook: string) =>
    (await health.respond("livez", new URL("https://server/"), `poststarthook/${hook}`)).status;
  expect([await codeOf("crd-informer-synced"), await codeOf("rbac/bootstrap-roles")]).toEqual([200, 500]);
  completed.add("objects");
  expect([await codeOf("rbac/bootstrap-roles"), await codeOf("kube-apiserver-autoregistration")]).toEqual([200, 500]);
});
