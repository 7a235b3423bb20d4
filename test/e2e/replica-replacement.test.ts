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

describe.skipIf(cannotRun(skipReason))("two damaged servers, and an intact one that is behind", () => {
  test("status and recover name the server that loses least, and the recovery keeps its writes", async () => {
    await using first = server(1);
    await using second = server(2);
    await using third = server(3);
    const recover = (node: Cluster, flag: string) => node.cli(["recover", flag, "--data-dir", node.dataDirectory]);
    await first.start();
    const token = (await first.cli(["token", "create", "--uses", "0"])).stdout.trim();
    await Promise.all([second, third].map((node) => node.join(first.bind, token)));
    await until("three voters", async () => {
      const members = (await (await first.client.raw(clusterApiPaths.members)).json()) as MemberInfo[];
      return members.filter(({ role }) => /leader|voter/.test(role)).length === 3;
    });
    await second.crash();
    // Damage in the last write would look like a write that the crash has torn.
    const rows = ["row-one", "row-two", "row-three", "row-four", "row-five"];
    for (const name of rows) await until(name, async () => (await first.cli(["create", "configmap", name])).code === 0);
    await Promise.all([first.crash(), third.crash()]);
    for (const [node, row] of [
      [first, "row-two"],
      [third, "row-three"],
    ] as const) {
      const path = join(dataPaths(node.dataDirectory).member, "0000000000000001.log");
      const bytes = readFileSync(path);
      bytes[bytes.indexOf(row)]! ^= 1;
      writeFileSync(path, bytes);
    }
    await Promise.all([first, third].map((node) => node.startDamaged()));
    second.join().catch(() => undefined);

    const states = /n3 is damaged, and can read up to revision \d+; n1 is damaged, .*; n2 is intact/;
    const there = 'n3 loses least: run "agent recover" there';
    expect((await untilStoreFailed(first, there)).remedy).toMatch(states);
    await untilStoreFailed(third, 'n3 loses least: run "agent recover" here');
    const problems = await until("the intact server knows why it waits", async () => {
      const all = await problemsOf(second).catch(() => []);
      return all.some(({ code, remedy }) => code === "PeerStoresFailed" && remedy?.includes(there)) && all;
    });
    expect(problems.map(({ code }) => code)).not.toContain("ComponentStarting");
    await second.crash();
    for (const node of [first, second]) expect((await recover(node, "--dry-run")).stdout).toContain(there);

    expect(await recover(third, "--yes")).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("this server loses least"),
    });
    const names = await until(
      "the API is back",
      async () => (await third.cli(["get", "configmaps", "-o", "name"])).stdout || false,
    );
    expect(rows.filter((row) => names.includes(row))).toEqual(["row-one", "row-two"]);
  }, 300_000);
});
