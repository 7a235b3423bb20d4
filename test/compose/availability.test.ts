/**
 * Runs nginx in front of an application and PostgreSQL on three nodes, under steady requests. nginx resolves the
 * application's name only at startup.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Pod } from "#api/types/core.v1.ts";
import { type Agent, startAgentCluster } from "#lab/chaos/index.ts";
import { Machines, skipReason, waitMs } from "../e2e/power/machines.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { writeImages } from "./images.ts";

const powerCuts = isLongRun ? 10 : 1;
const port = 8080;
const requestGapMs = 50;

const page = `<?php
$db = pg_connect("host=db user=postgres password=secret connect_timeout=2") or http_response_code(500) and exit;
echo getenv("VERSION"), " ", pg_fetch_result(pg_query($db, "select 'ok'"), 0, 0);`;

const fileOf = (version: string) => ({
  name: "shop",
  services: {
    proxy: {
      image: "nginx:debian",
      restart: "always",
      depends_on: ["app"],
      ports: [`${port}:80`],
      "x-kubun": { all_nodes: true },
      configs: [{ source: "proxy", target: "/etc/nginx/conf.d/default.conf" }],
    },
    app: {
      image: "php:debian",
      restart: "always",
      init: true,
      command: ["sh", "-c", "exec /usr/bin/php[0-9]* -S 0.0.0.0:3000 /index.php"],
      environment: { VERSION: version },
      healthcheck: { test: "curl -fs 127.0.0.1:3000", interval: "5s", start_period: "5m" },
      configs: [{ source: "page", target: "/index.php" }],
    },
    db: {
      image: "postgres:debian",
      restart: "always",
      environment: { POSTGRES_PASSWORD: "secret" },
      volumes: ["data:/var/lib/postgresql/data"],
    },
  },
  volumes: { data: null },
  configs: {
    proxy: { content: "server { listen 80; location / { proxy_pass http://app:3000; } }" },
    page: { content: page.replaceAll("$", () => "$$") },
  },
});

describe.skipIf(cannotRun(skipReason, noTool("applications")))("a Compose stack on three nodes", () => {
  let machines: Machines;
  let visitor: Promise<void> | undefined;
  let isOver = false;
  /** The body of each response, or the error, in order. The requests take turns among the nodes. */
  const answers: string[] = [];

  const cli = (...words: string[]) => machines.m1.run(words);

  async function deploy(version: string): Promise<void> {
    const path = join(machines.directory, "shop", "compose.yaml");
    writeFileSync(path, JSON.stringify(fileOf(version)));
    await cli("compose", "-f", path, "up", "--wait");
  }

  async function podOf(service: string): Promise<Pod> {
    const selector = `labelSelector=compose.kubun.dev/service=${service}`;
    const { items } = await machines.api<{ items: Pod[] }>("GET", `/api/v1/namespaces/shop/pods?${selector}`);
    return items.find(({ metadata }) => metadata.deletionTimestamp === undefined)!;
  }

  async function visit(nodes: readonly Agent[]): Promise<void> {
    while (!isOver) {
      const { address } = nodes[answers.length % nodes.length]!.machine;
      const init = { keepalive: false, signal: AbortSignal.timeout(10_000) };
      answers.push(
        await fetch(`http://${address}:${port}/`, init)
          .then((response) => response.text())
          .catch(String),
      );
      await Bun.sleep(requestGapMs);
    }
  }

  /** Waits until every node has answered several new requests in a row with this version. */
  async function recovered(version: string): Promise<void> {
    const from = answers.length;
    const isServing = async () => {
      const last = answers.slice(from).slice(-9);
      expect(last).toEqual(Array(9).fill(`${version} ok`));
      return true;
    };
    await eventually("the site answers", isServing, waitMs, 250);
  }

  beforeAll(async () => {
    machines = new Machines({ count: 3, role: "auto" });
    mkdirSync(join(machines.directory, "shop"));
    const [archive] = await Promise.all([writeImages(machines.directory), startAgentCluster(machines.agents)]);
    await machines.local(machines.m1, "image", "load", archive);
    await deploy("one");
    visitor = visit(machines.agents);
    await recovered("one");
  }, 3 * waitMs);

  afterAll(async () => {
    isOver = true;
    await visitor;
    await machines?.[Symbol.asyncDispose]();
  });

  test(
    "the site recovers when the application's pod is replaced, and nginx is not restarted",
    async () => {
      const [proxy, app] = await Promise.all([podOf("proxy"), podOf("app")]);
      await cli("delete", "pod", app.metadata.name, "-n", "shop");
      await recovered("one");
      expect((await podOf("app")).status!.podIP).not.toBe(app.status!.podIP);
      expect((await podOf("proxy")).status!.containerStatuses).toEqual(proxy.status!.containerStatuses);
    },
    2 * waitMs,
  );

  test(
    "an update loses no request",
    async () => {
      await cli("rollout", "status", "deployment/app", "-n", "shop");
      const from = answers.length;
      await deploy("two");
      await recovered("two");
      expect(new Set(answers.slice(from))).toEqual(new Set(["one ok", "two ok"]));
    },
    2 * waitMs,
  );

  test(
    "the site recovers when the nodes of the application and the database are drained",
    async () => {
      for (const service of ["app", "db"]) {
        const node = (await podOf(service)).spec.nodeName!;
        await cli("drain", node);
        await cli("uncordon", node);
        await recovered("two");
        expect((await podOf(service)).spec.nodeName).not.toBe(node);
      }
    },
    4 * waitMs,
  );

  test.each(Array.from({ length: powerCuts }, (_, index) => index + 1))(
    "the site recovers from power cut %d",
    async () => {
      await machines.cut(machines.agents);
      await machines.boot(machines.agents);
      await recovered("two");
    },
    2 * waitMs,
  );
});
