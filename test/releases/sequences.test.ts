/**
 * Runs generated sequences of builds, deployments, rollbacks and failures on three servers. Two users with their own
 * checkouts deploy two projects that share an image name. After each step, the containers must match the model.
 *
 *     KUBUN_SEED=7 npm run test:long -- test/releases/sequences.test.ts
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeList } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Release } from "#features/releases/api/index.ts";
import { mustRun } from "#scripts/run.ts";
import { writeBusyboxImages } from "../compose/images.ts";
import { agentPath, run, skipReason } from "../e2e/harness.ts";
import { type DockerDaemon, startDocker } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import {
  findThoroughSeed,
  generateSteps,
  isBroken,
  type ProjectModel,
  projects,
  type Step,
  type User,
  type Version,
} from "./model.ts";
import { Servers } from "../support/servers.ts";

const stepsPerSequence = 10;
/** A sequence takes up to four minutes, and a test file may take an hour. */
const longRunSequences = 12;
const seeds = isLongRun
  ? Array.from({ length: longRunSequences }, (_, index) => firstSeed + index)
  : [findThoroughSeed(firstSeed, stepsPerSequence)];
/** Longer than a failover, and than the kubelet's backoff after several crashes. */
const settleMsMax = 120_000;

/** The migration takes a second, so that `up` sees it running. */
const checkoutOf = ({ code, config }: Version) => ({
  code,
  "web.conf": config,
  Dockerfile: "FROM server:1\nCOPY code /code\n",
  "compose.yaml": `
services:
  db: { image: "server:1", restart: always, volumes: ["data:/data"], x-kubun: { node: m3 } }
  migrate:
    image: myapp
    build: .
    command: sh -c 'sleep 1; ! grep broken /code && echo run >> /data/migrations && sync /data/migrations'
    volumes: ["data:/data"]
  web:
    image: myapp
    build: .
    restart: always
    deploy: { replicas: 2 }
    environment: { VERSION: ${config} }
    volumes: ["./web.conf:/etc/web.conf:ro"]
    healthcheck: { test: wget -q -O /dev/null 127.0.0.1 }
    depends_on: { migrate: { condition: service_completed_successfully } }
volumes: { data: {} }
`,
});

const missingTools = ["dockerd", "restic"].map((name) => !Bun.which(name) && `${name} is not installed`);

describe.skipIf(cannotRun(skipReason, ...missingTools))("releases", () => {
  const checkouts = { ada: testDirectory(), bob: testDirectory() };
  const kubeconfigs = testDirectory();
  let daemon: DockerDaemon;
  let servers: Servers;

  beforeAll(async () => {
    servers = new Servers();
    daemon = await startDocker();
    const [archive] = await Promise.all([writeBusyboxImages(testDirectory()), servers.start()]);
    await mustRun(["docker", "load", "--input", archive], { env: { DOCKER_HOST: daemon.host } });
    await addUser("ada", "--role", "cluster-admin");
    expect(await agent("ada", "image", "load", archive)).toMatchObject({ code: 0 });
  });

  afterAll(() => Promise.all([servers?.[Symbol.asyncDispose](), daemon?.[Symbol.asyncDispose]()]));

  const addUser = async (user: User, ...flags: string[]) =>
    writeFileSync(join(kubeconfigs, user), await servers.admin("user", "add", user, ...flags), { mode: 0o600 });

  const agent = (user: User, ...words: string[]) =>
    run([agentPath, ...words], {
      cwd: checkouts[user],
      env: { KUBECONFIG: join(kubeconfigs, user), DOCKER_HOST: daemon.host },
    });

  /** Runs a script in each container of a service, and returns the outputs. */
  async function inContainers(namespace: string, service: string, script: string): Promise<string[]> {
    const list = await servers.admin(
      "get",
      "pods",
      "-n",
      namespace,
      "-l",
      `compose.kubun.dev/service=${service}`,
      "-o",
      "json",
    );
    const pods = (JSON.parse(list) as KubeList<Pod>).items.filter(
      ({ metadata, spec }) => !metadata.deletionTimestamp && spec.nodeName !== servers.lostNode,
    );
    return Promise.all(
      pods.map(({ metadata }) => servers.admin("exec", "-n", namespace, metadata.name, "--", "sh", "-c", script)),
    );
  }

  async function perform({ user, action, exitCode }: Step, project: string): Promise<void> {
    const compose = async (...words: string[]) =>
      expect(await agent(user, "compose", "-p", project, ...words)).toEqual({
        code: exitCode,
        stdout: expect.any(String),
        stderr: expect.any(String),
      });
    if ("source" in action)
      for (const [name, text] of Object.entries(checkoutOf(action.source)))
        writeFileSync(join(checkouts[user], name), text);
    switch (action.type) {
      case "build":
        return compose("build");
      case "up":
        return compose("up", "--wait", ...(action.builds ? ["--build"] : []));
      case "rollback":
        return compose("rollback", "--yes", ...(action.release ? [String(action.release)] : []));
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
        return servers.lose(action.node);
      case "backup and restore":
        return servers.backUpAndRestore();
    }
  }

  /** Waits only for the containers to run, so a wrong version is an error at once. Returns their instance IDs. */
  async function verify(project: string, { running, releases, migrationRuns }: ProjectModel, rowCount: number) {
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
    const web = await read("web", 2, "$(cat /code) $VERSION $(cat /etc/web.conf)");
    expect(web.reports).toEqual(Array(2).fill(`${running.code} ${running.config} ${running.config}`));
    const script = `$(ls /data | grep -vx row${rowCount} | grep -c row) rows, $(wc -l < /data/migrations) migrations && touch /data/row${rowCount}`;
    const db = await read("db", 1, script);
    expect(db.reports).toEqual([`${rowCount} rows, ${migrationRuns} migrations`]);
    const history = JSON.parse(await servers.admin("compose", "-p", project, "history", "-o", "json")) as Release[];
    expect(history.slice(-10).map(({ status }) => status)).toEqual(
      releases.slice(-10).map((each) => (isBroken(each) ? "Failed" : "Succeeded")),
    );
    return { running, rowCount: rowCount + 1, web: web.instances, db: db.instances };
  }

  test.each(seeds)(
    "containers match the model in the sequence with KUBUN_SEED=%d",
    async (seed) => {
      const namespaces = projects.map((name) => `${name}${seed}`);
      for (const namespace of namespaces) {
        await servers.admin("create", "namespace", namespace);
        await addUser("bob", "--role", "edit", "-n", namespace);
      }
      const seen = new Map<string, Awaited<ReturnType<typeof verify>>>();
      try {
        for (const step of generateSteps(seed, stepsPerSequence)) {
          const { user, project, action, expected } = step;
          console.log(`seed ${seed}: ${user}, ${project}: ${JSON.stringify(action)}`);
          await perform(step, `${project}${seed}`);
          for (const [name, model] of expected) {
            const before = seen.get(name);
            const now = await verify(`${name}${seed}`, model, before?.rowCount ?? 0);
            seen.set(name, now);
            if (before === undefined || action.type === "backup and restore") continue;
            expect(now.db, "the database is not restarted").toBe(before.db);
            if (action.type !== "crash" && action.type !== "node loss" && Bun.deepEquals(now.running, before.running))
              expect(now.web, "an unchanged service is not restarted").toBe(before.web);
          }
        }
      } finally {
        await servers.recover();
        await servers.admin("delete", "namespace", ...namespaces);
      }
    },
    900_000,
  );
});
