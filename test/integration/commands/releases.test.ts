/** What `agent compose` and `agent deploy` share for showing and rolling back releases. */
import { expect, test } from "bun:test";
import { hostname } from "node:os";
import type { Session } from "#cli/connection/index.ts";
import { executePlan } from "#cli/program/plan.ts";
import * as api from "#features/releases/api/index.ts";
import {
  describeReleaseTarget,
  formatReleaseChanges,
  formatReleaseHistory,
  planRollbackCommand,
  readReleaseSource,
} from "#features/releases/cli/index.ts";
import { ctrlC, hoursAgo, replace, reply, runAction, transcript } from "./harness.ts";
import { inTurn } from "./surroundings.ts";

const release = (number: number, more: Partial<api.Release> = {}) =>
  ({ number, time: hoursAgo(1), user: "jane", status: "Succeeded", changes: [], ...more }) as api.Release;
const changed = (action: api.ReleaseChange["action"], kind: string, name: string, more = {}): api.ReleaseChange => ({
  action,
  kind,
  name,
  restarts: false,
  fields: [],
  ...more,
});
const service = changed("delete", "Service", "old");

test("the history describes a release by its error, its target, or its changed workloads", () => {
  const workloads = [
    changed("create", "Deployment", "web"),
    changed("update", "DaemonSet", "logs"),
    changed("create", "CronJob", "mail"),
  ];
  expect(
    formatReleaseHistory([
      release(1, { commit: "0123456789abcdef-dirty", changes: [service, ...workloads] }),
      release(2, { changes: [service] }),
      release(3),
      release(4, { rollbackTo: 1 }),
      release(5, { rollbackTo: 1, status: "Failed", message: "no\nimage" }),
    ]),
  ).toMatchSnapshot();
});

test("changes hide secret values, and shorten digests", () => {
  const fields = [
    { path: "image", from: `web@sha256:${"a".repeat(64)}`, to: `web@sha256:${"b".repeat(64)}` },
    { path: "new", to: "1" },
    { path: "old", from: "1" },
    { path: "token", to: api.hiddenValue },
    { path: "password", from: api.hiddenValue, to: api.hiddenValue },
  ];
  expect(
    formatReleaseChanges([
      changed("create", "Secret", "a"),
      changed("update", "Deployment", "web", { restarts: true, fields }),
      service,
    ]),
  ).toMatchSnapshot();
});

test("the target names the server that is in use", () => {
  const session = { namespace: "shop", server: "https://m1" } as Session;
  expect(describeReleaseTarget("web", session)).toBe("web (namespace shop on https://m1)");
  expect(describeReleaseTarget("web", { ...session, upstream: { current: "https://m2" } } as Session)).toBe(
    "web (namespace shop on https://m2)",
  );
});

transcript("a rollback asks only if it has risks, and says what an interruption leaves", async () => {
  type Case = Partial<api.RollbackPlan> & { apply?: () => Promise<number | undefined> };
  const rollBack = (title: string, { apply = async () => 3, ...more }: Case, flags = {}) => {
    replace(api, "planRollback", () => ({ target: release(1), changes: [], risks: [], tasks: [], ...more }));
    replace(api, "submitRelease", (...[, , options]: Parameters<typeof api.submitRelease>) => {
      options!.onSubmit!({ namespace: "shop", name: "deploy-web-1" });
      return apply();
    });
    const application = {} as api.ManagedApplication;
    const command = { application, subject: "web", release: undefined, timeoutMs: undefined };
    return runAction(title, (io) =>
      executePlan(io, flags, (own) =>
        planRollbackCommand(own, { ...command, perform: (work) => work(application) }),
      ).catch(() => 1),
    );
  };
  const risks = (["writer", "detach", "replace", "route", "secret", "image"] as const).map((type) => ({
    type,
    name: "db",
    items: ["a", "b", "c"],
  }));
  await rollBack("without risks", {
    changes: [service],
    tasks: ["migrate", "seed"].map((name) => ({ metadata: { name } })),
  });
  await rollBack("with risks", { risks, damagedRelease: 2, target: release(1, { status: "Failed" }) });
  await rollBack("dry run", { target: release(1, { status: "Applied" }) }, { dryRun: true, output: "json" });
  await rollBack("nothing to restore", { apply: async () => undefined });
  await rollBack("failure", { apply: () => Promise.reject(new Error("no image")) });
  await rollBack("interruption", { apply: async () => ctrlC() });
});

transcript("a release's source is its Git remote and commit, or else its directory", async () => {
  const sourceWith = (...outputs: (string | Error)[]) => {
    reply({ runProgram: inTurn(...outputs.map((each) => (each instanceof Error ? each : { stdout: `${each}\n` }))) });
    return readReleaseSource("/src");
  };
  const failure = new Error("not a repository");
  expect(await sourceWith("abc", " M a", "https://git.test/shop.git?token=1", "web/", "Fix the cart")).toEqual({
    subject: "Fix the cart",
    commit: "abc-dirty",
    source: "git.test/shop/web",
  });
  expect(await sourceWith("abc", "", "git+ssh://git.test/shop", failure)).toEqual({
    commit: "abc",
    source: "git.test/shop",
  });
  expect(await sourceWith(failure, "A a", failure)).toEqual({ commit: undefined, source: `${hostname()}:/src` });
});
