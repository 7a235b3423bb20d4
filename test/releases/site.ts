/** Three servers, a Docker daemon for builds, and two users with their own checkouts of one project. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeList } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { mustRun } from "#scripts/run.ts";
import { writeBusyboxImages } from "../compose/images.ts";
import { agentPath, run } from "../e2e/harness.ts";
import { type DockerDaemon, startDocker } from "../support/docker.ts";
import { Servers } from "../support/servers.ts";
import { testDirectory } from "../support/test-directory.ts";
import { subjectOf, type User, type Version } from "./model.ts";

/** Call it in a `describe` block. Only ada exists at first, as an administrator. */
export function useSite() {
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

  const terminalOf = (user: User) => ({
    cwd: checkouts[user],
    env: { ...process.env, KUBECONFIG: join(kubeconfigs, user), DOCKER_HOST: daemon.host },
  });

  const agent = (user: User, ...words: string[]) => run([agentPath, ...words], terminalOf(user));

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

  return {
    get servers() {
      return servers;
    },
    addUser,
    terminalOf,
    agent,
    inContainers,
    commit,
  };
}

/** Longer than a failover, and than the kubelet's backoff after several crashes. */
export const settleMsMax = 120_000;

/** The migration takes a second, so that `up` sees it running. It logs the code that it ran with. */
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
    command: sh -c 'sleep 1; ! grep broken /code && grep . /code >> /data/migrations && sync /data/migrations'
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
