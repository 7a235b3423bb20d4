/**
 * Runs generated sequences of builds, deployments, manual edits, rollbacks and failures on three servers. Two users with their own
 * checkouts deploy two projects that share an image name. After each step, the containers must match the model
 * and the history.
 *
 *     KUBUN_SEED=7 npm run test:long -- test/releases/sequences.test.ts
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeList } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Release, ReleaseChange } from "#features/releases/api/index.ts";
import { mustRun } from "#scripts/run.ts";
import { writeBusyboxImages } from "../compose/images.ts";
import { agentPath, run, skipReason } from "../e2e/harness.ts";
import { type DockerDaemon, startDocker } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { generateSteps, isRejected, type ProjectModel, projects, type Step, type User, type Version } from "./model.ts";
import { Servers } from "../support/servers.ts";

/** A sequence takes about four minutes, and a test file may take an hour. */
const seeds = Array.from({ length: isLongRun ? 12 : 1 }, (_, index) => firstSeed + index);
/** Longer than a failover, and than the kubelet's backoff after several crashes. */
const settleMsMax = 120_000;

/** The migration takes a second, so that `up` sees it running. */
const checkoutOf = ({ code, config, database, isProtected }: Version) => ({
  code,
  "web.conf": config,
  Dockerfile: "FROM server:1\nCOPY code /code\n",
  "compose.yaml": `
x-app: &app
  image: myapp
  build: .
  restart: always
  environment: { VERSION: ${config} }
  volumes: ["./web.conf:/etc/web.conf:ro"]
  depends_on: { migrate: { condition: service_completed_successfully } }
services:
  ${database}: { image: "server:1", restart: always, volumes: ["data:/data"], x-kubun: { node: m3 } }
  migrate:
    image: myapp
    build: .
    command: sh -c 'sleep 1; ! grep broken /code && echo run >> /data/migrations && sync /data/migrations'
    volumes: ["data:/data"]
  worker: *app
  web:
    <<: *app
    deploy: { replicas: 2, update_config: { failure_action: rollback } }
    healthcheck: { test: "! grep unhealthy /code && wget -q -O /dev/null 127.0.0.1", interval: 5s }
    expose: [80]
    labels:
      traefik.http.routers.web.rule: Host(\`\${COMPOSE_PROJECT_NAME}.test\`)
      traefik.http.middlewares.login.basicauth.users: "ada:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
      ${isProtected ? "traefik.http.routers.web.middlewares: login" : ""}
volumes: { data: {} }
`,
});

const subjectOf = ({ code, config }: Version) => `${code} ${config}`;

const missingTools = ["dockerd", "restic", "git"].map((name) => !Bun.which(name) && `${name} is not installed`);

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
      service === "tool" ? "app=tool" : `compose.kubun.dev/service=${service}`,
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

  async function commit(user: User, version: Version): Promise<void> {
    for (const [name, text] of Object.entries(checkoutOf(version))) writeFileSync(join(checkouts[user], name), text);
    const git = ["git", "-C", checkouts[user], "-c", `user.name=${user}`, "-c", "user.email=user@example.com"];
    for (const words of [["init"], ["add", "."], ["commit", "--allow-empty", "--message", subjectOf(version)]])
      await mustRun([...git, ...words]);
  }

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
        return servers.lose(action.node);
      case "backup and restore":
        return servers.backUpAndRestore();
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

    const listed = await servers.admin("compose", "-p", project, "history", "-o", "json");
    const history = JSON.parse(listed) as (Release & { readonly drift?: readonly ReleaseChange[] })[];
    expect(history.slice(-10).map(({ status }) => status)).toEqual(
      releases.slice(-10).map((each) => (isRejected(each) ? "Failed" : "Succeeded")),
    );
    expect(history.findLast(({ status }) => status === "Succeeded")!.subject).toBe(subjectOf(running));
    const { status, drift } = history.at(-1)!;
    if (status === "Succeeded") expect(drift!.map(({ name }) => name)).toEqual(isEdited ? ["web"] : []);

    const answersAsDeclared = async () => {
      const response = await fetch(`http://${servers.address}/`, {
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
        await servers.admin("create", "namespace", namespace);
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
        await servers.recover();
        await servers.admin("delete", "namespace", ...namespaces);
      }
    },
    1_200_000,
  );
});
