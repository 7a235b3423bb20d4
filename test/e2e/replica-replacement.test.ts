/** A server with a damaged store fetches a new replica from the other servers, but only while that is safe. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import type { Problem } from "#api/problems/index.ts";
import { dataPaths, readNodeFile } from "#app/index.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { clusterApiPaths } from "#store/cluster/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

const server = (n: number) =>
  new Cluster(["--node-name", `n${n}`, "--runtime", "simulated", "--disable", "proxy,dns"], { bind: `127.0.0.${n}` });
const until = <T>(what: string, probe: () => Promise<T | undefined | false>) => eventually(what, probe, 90_000, 500);

async function problemsOf(node: Cluster): Promise<readonly Problem[]> {
  return JSON.parse((await node.cli(["status", "-o", "json", "--data-dir", node.dataDirectory])).stdout).problems;
}

const untilStoreFailed = (node: Cluster, advice: string) =>
  until(advice, async () =>
    (await problemsOf(node)).find(({ code, remedy }) => code === "StoreFailed" && remedy?.includes(advice)),
  );

describe.skipIf(cannotRun(skipReason))("the server that created the cluster", () => {
  const first = server(1);
  const second = server(2);
  const third = server(3);
  const paths = dataPaths(first.dataDirectory);
  const log = join(paths.member, "0000000000000001.log");
  const memberId = () => readNodeFile(paths.node)?.cluster.memberId;
  const row = { namespace: "default", name: "row" };
  let token: string;

  const untilAllVote = () =>
    until("three voters", async () => {
      await first.client.get(resourceReferences.configMaps, row);
      const members = (await (await first.client.raw(clusterApiPaths.members)).json()) as MemberInfo[];
      return members.filter(({ role, storeFailure }) => /leader|voter/.test(role) && !storeFailure).length === 3;
    });

  beforeAll(async () => {
    await first.start();
    await first.client.create(resourceReferences.configMaps, { metadata: row });
    token = (await first.cli(["token", "create", "--uses", "0"])).stdout.trim();
    await Promise.all([second, third].map((node) => node.join(first.bind, token)));
    await untilAllVote();
  });
  afterAll(async () => {
    for (const node of [first, second, third]) await node[Symbol.asyncDispose]();
  });

  test("changes nothing without a quorum, and then replaces a truncated log", async () => {
    const formerId = memberId();
    await Promise.all([first.crash(), third.crash()]);
    // What remains says that this server is the only voter.
    truncateSync(log, 4_096);
    await first.startDamaged();
    expect((await untilStoreFailed(first, "Start any that are down")).detail).toContain(log);
    expect([memberId(), readFileSync(log).length]).toEqual([formerId, 4_096]);

    await third.join();
    await untilAllVote();
    expect(memberId()).not.toBe(formerId);
    expect(readdirSync(paths.quarantine, { recursive: true })).toContainEqual(
      expect.stringMatching(/^replica-.*\.log$/),
    );
  });

  test("does not return under its member ID without its files", async () => {
    const formerId = memberId();
    await first.crash();
    for (const path of [paths.member, paths.storeRecord]) rmSync(path, { recursive: true });
    await first.start();
    await untilAllVote();
    expect(memberId()).not.toBe(formerId);
    expect((await problemsOf(second)).map(({ code }) => code)).not.toContain("RemovedServerHasKeys");
  });

  test("stops at the third failure, which the other servers report, and its remedy works", async () => {
    await first.stop();
    writeFileSync(log, readFileSync(log).fill(1, 1_000, 1_010));
    await first.startDamaged();
    await untilStoreFailed(first, '"agent member remove n1" on another server');
    expect((await untilStoreFailed(second, '"agent status" on n1')).detail).toContain(log);

    expect(await second.cli(["member", "remove", "n1", "--yes"])).toMatchObject({ code: 0 });
    await until("the removed server exits", async () => !first.isUp);
    await first.join(second.bind, token);
    await untilAllVote();
  });
});
