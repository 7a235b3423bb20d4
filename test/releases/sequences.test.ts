/**
 * Runs generated sequences of builds, deployments, manual edits, rollbacks and failures on three servers. Two users with their own
 * checkouts deploy two projects that share an image name. After each step, the containers must match the model
 * and the history.
 *
 *     KUBUN_SEED=7 npm run test:long -- test/releases/sequences.test.ts
 */
import { describe, expect, test } from "bun:test";
import type { Release, ReleaseChange } from "#features/releases/api/index.ts";
import { skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun } from "../support/skip.ts";
import { generateSteps, isRejected, type ProjectModel, projects, type Step, subjectOf } from "./model.ts";
import { settleMsMax, useSite } from "./site.ts";

/** A sequence takes about four minutes, and a test file may take an hour. */
const seeds = Array.from({ length: isLongRun ? 12 : 1 }, (_, index) => firstSeed + index);

const missingTools = ["dockerd", "restic", "git"].map((name) => !Bun.which(name) && `${name} is not installed`);

describe.skipIf(cannotRun(skipReason, ...missingTools))("releases", () => {
  const site = useSite();
  const { addUser, agent, commit, inContainers } = site;

  async function perform({ user, action, exitCode, expected, project: name }: Step, project: string): Promise<void> {
    const expectExit = async (code: number, ...words: string[]) =>
      expect(await agent(user, ...words)).toEqual({ code, stdout: expect.any(String), stderr: expect.any(String) });
    const compose = (...words: string[]) => expectExit(exitCode, "compose", "-p", project, ...words);
    const deploy = (...words: string[]) => expectExit(exitCode, "deploy", "tool", "-n", project, ...words);
    if ("source" in action) await commit(user, action.source);
    switch (action.type) {
      case "build":
        return compose("build");
      case "up": {
        const words = ["up", "--wait", ...(action.builds ? ["--build"] : [])];
        if (action.consent === undefined) return compose(...words);
        await expectExit(1, "compose", "-p", project, ...words);
        return compose(...words, action.consent);
      }
      case "rollback":
        return compose("rollback", "--yes", ...(action.release ? [String(action.release)] : []));
      case "edit":
        await expectExit(0, "set", "env", "deploy/web", "-n", project, "VERSION=edited");
        return expectExit(0, "rollout", "status", "deploy/web", "-n", project);
      case "deploy": {
        const isFirst = expected.get(name)!.tool.releases.length === 1;
        return deploy("-e", `VERSION=${action.value}`, ...(isFirst ? ["--image", "server:1", "-e", "KEPT=yes"] : []));
      }
      case "deploy rollback":
        return deploy("--rollback", "--yes");
      case "crash": {
        const before = await inContainers(project, "web", "cat /tmp/instance");
        // The container's exit can end the command before it reports success.
        await inContainers(project, "web", "kill -USR1 1").catch(() => undefined);
        const hasRestarted = async () =>
          (await inContainers(project, "web", "cat /tmp/instance")).every((each) => !before.includes(each));
        await eventually("the containers restart", hasRestarted, settleMsMax, 500);
        return;
      }
      case "prune":
        return expect(await agent("ada", "image", "prune")).toMatchObject({ code: 0 });
      case "node loss":
        return site.servers.lose(action.node);
      case "backup and restore":
        return site.servers.backUpAndRestore();
    }
  }

  /** Waits only for the containers to run, so a wrong version is an error at once. Returns their instance IDs. */
  async function verify(project: string, model: ProjectModel, rowCount: number) {
    const { running, releases, migrationRuns, isEdited, tool } = model;
    const read = async (service: string, replicas: number, script: string) => {
      const attempt = async () => {
        const outputs = await inContainers(
          project,
          service,
          `test -s /tmp/instance && cat /tmp/instance && echo ${script}`,
        );
        return outputs.length === replicas && outputs.map((each) => each.split("\n"));
      };
      const lines = await eventually(`${service} of ${project} runs`, attempt, settleMsMax, 500);
      return { instances: lines.map(([instance]) => instance).join(), reports: lines.map(([, report]) => report) };
    };
    const report = "$(cat /code) $VERSION $(cat /etc/web.conf)";
    const web = await read("web", 2, report);
    const webVersion = `${running.code} ${isEdited ? "edited" : running.config} ${running.config}`;
    expect(web.reports, "web").toEqual([webVersion, webVersion]);
    expect((await read("worker", 1, report)).reports, "worker").toEqual([`${subjectOf(running)} ${running.config}`]);
    if (tool.releases.length > 0)
      expect((await read("tool", 1, "$VERSION $KEPT")).reports).toEqual([`${tool.running} yes`]);
    expect(await inContainers(project, running.database === "db" ? "postgres" : "db", "true")).toEqual([]);
    const script = `$(ls /data | grep -vx row${rowCount} | grep -c row) rows, $(wc -l < /data/migrations) migrations && touch /data/row${rowCount}`;
    const db = await read(running.database, 1, script);
    expect(db.reports).toEqual([`${rowCount} rows, ${migrationRuns} migrations`]);

    const listed = await site.servers.admin("compose", "-p", project, "history", "-o", "json");
    const history = JSON.parse(listed) as (Release & { readonly drift?: readonly ReleaseChange[] })[];
    expect(history.slice(-10).map(({ status }) => status)).toEqual(
      releases.slice(-10).map((each) => (isRejected(each) ? "Failed" : "Succeeded")),
    );
    expect(history.findLast(({ status }) => status === "Succeeded")!.subject).toBe(model.subjects[running.code]);
    const { status, drift } = history.at(-1)!;
    if (status === "Succeeded") expect(drift!.map(({ name }) => name)).toEqual(isEdited ? ["web"] : []);

    const answersAsDeclared = async () => {
      const response = await fetch(`http://${site.servers.address}/`, {
        headers: { host: `${project}.test` },
        redirect: "manual",
      });
      return response.status === (running.isProtected ? 401 : 200);
    };
    await eventually(`the route of ${project} answers`, answersAsDeclared, settleMsMax, 500);
    return { running, webVersion, rowCount: rowCount + 1, web: web.instances, db: db.instances };
  }

  test.each(seeds)(
    "containers match the model in the sequence with KUBUN_SEED=%d",
    async (seed) => {
      const namespaces = projects.map((name) => `${name}${seed}`);
      for (const namespace of namespaces) {
        await site.servers.admin("create", "namespace", namespace);
        await addUser("bob", "--role", "edit", "-n", namespace);
      }
      const seen = new Map<string, Awaited<ReturnType<typeof verify>>>();
      try {
        for (const step of generateSteps(seed)) {
          const { user, project, action, expected } = step;
          console.log(`seed ${seed}: ${user}, ${project}: ${JSON.stringify(action)}`);
          await perform(step, `${project}${seed}`);
          for (const [name, model] of expected) {
            const before = seen.get(name);
            const now = await verify(`${name}${seed}`, model, before?.rowCount ?? 0);
            seen.set(name, now);
            if (before === undefined || action.type === "backup and restore") continue;
            if (now.running.database === before.running.database)
              expect(now.db, "the database is not restarted").toBe(before.db);
            if (action.type !== "crash" && action.type !== "node loss" && now.webVersion === before.webVersion)
              expect(now.web, "an unchanged service is not restarted").toBe(before.web);
          }
        }
      } finally {
        await site.servers.recover();
        await site.servers.admin("delete", "namespace", ...namespaces);
      }
    },
    1_200_000,
  );
});
