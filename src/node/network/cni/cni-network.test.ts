/** Executes scripted plugins, some of which misbehave. test/e2e/cni runs the reference plugins. */
import { afterEach, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cidrsOf, quietWorld } from "#lib/base/index.ts";
import { systemClock } from "#lib/base/io.ts";
import { until } from "#test/support/eventually.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { CniNetwork } from "./cni-network.ts";

const result = { cniVersion: "1.1.0", ips: [{ address: "10.42.0.7/24" }] };
const succeed = `[ $CNI_COMMAND != ADD ] || echo '${JSON.stringify(result)}'`;
const failDelete = `[ $CNI_COMMAND != DEL ] && { ${succeed}; }`;

/** Each plugin logs its calls, and then runs its script. */
function setUp(scripts: Record<string, string>) {
  const root = testDirectory();
  const directories = { configuration: join(root, "net.d"), plugins: [root] };
  const install = (type: string, script: string) =>
    writeFileSync(
      join(root, type),
      `#!/bin/sh\ncat > ${root}/${type}.input\necho "$CNI_COMMAND ${type} $CNI_CONTAINERID" >> ${root}/calls\n${script}\n`,
      { mode: 0o755 },
    );
  const configure = (...types: string[]) =>
    writeFileSync(
      join(directories.configuration, "10-test.conflist"),
      JSON.stringify({ cniVersion: "1.1.0", name: "test", plugins: types.map((type) => ({ type })) }),
    );
  mkdirSync(directories.configuration);
  for (const [type, script] of Object.entries(scripts)) install(type, script);
  configure(...Object.keys(scripts));
  const start = async (timeoutMs = 60_000) => {
    const network = new CniNetwork({
      world: quietWorld(systemClock),
      directory: join(root, "state"),
      builtIn: undefined,
      clusterCidrs: cidrsOf("10.42.0.0/16"),
      agentCommand: [],
      directories,
      timeoutMs,
    });
    await network.start();
    return network;
  };
  const calls = (): string[] =>
    existsSync(join(root, "calls")) ? readFileSync(join(root, "calls"), "utf8").trim().split("\n") : [];
  const inputOf = (type: string): unknown => JSON.parse(readFileSync(join(root, `${type}.input`), "utf8"));
  const records = () => readdirSync(join(root, "state/cni"));
  return { root, install, configure, start, calls, inputOf, records };
}

/** The sandbox is the test's own network namespace. */
const requestOf = (sandboxId: string) => ({
  sandboxId,
  netnsPath: "/proc/self/ns/net",
  pod: { namespace: "shop", name: sandboxId, uid: sandboxId },
  portMappings: [],
});

const names = () => readdirSync("/var/run/netns");
const nothing = async () => undefined;

describe.skipIf(cannotRun(noRoot))("CNI plugins", () => {
  afterEach(() => expect(names()).toEqual([]));

  test("DEL runs in reverse, with the configuration and result of ADD, even after an agent restart", async () => {
    const { start, calls, configure, inputOf, records } = setUp({ first: succeed, second: succeed });
    expect(await (await start()).attach(requestOf("a"))).toEqual({ ips: ["10.42.0.7"] });
    expect(names()).toEqual([expect.stringMatching(/^kubun-\w+-a$/)]);
    configure("second");
    const next = await start();
    expect(await next.attach(requestOf("a"))).toEqual({ ips: ["10.42.0.7"] });
    await next.detach("a");
    expect(calls()).toEqual(["ADD first a", "ADD second a", "DEL second a", "DEL first a"]);
    expect(inputOf("first")).toMatchObject({ prevResult: result });
    expect(records()).toEqual([]);
  });

  test.each([
    ["reports an error", `echo '{"code":7,"msg":"no subnet","details":"eth9"}'; exit 1`, "no subnet: eth9"],
    [
      "echoes the request around its error",
      `printf %s "{\\"msg\\":\\"status 400: 'Args:$(seq -s, 400) ERRORED: no macvlan\\\\n': StdinData: {}\\"}"; exit 1`,
      /\(ADD\): no macvlan$/,
    ],
    ["crashes", "echo panic >&2; kill -SEGV $$", "killed by SIGSEGV: panic"],
    ["prints garbage", "echo hello", 'the output of CNI plugin "bad" is invalid'],
    ["prints without end", "exec yes", "printed more than 1048576 bytes"],
    ["gives an address outside the cluster", `echo '{"ips":[{"address":"10.0.0.2/8"}]}'`, "10.42.0.0/16"],
  ])("a plugin that %s fails the pod, and the others are cleaned up", async (_, script, message) => {
    const { start, calls, records } = setUp({ good: succeed, bad: script });
    const network = await start();
    await expect(network.attach(requestOf("a"))).rejects.toThrow(message);
    expect(calls()).toContain("DEL good a");
    await until(() => network.repair(nothing).then(() => records().length === 0));
    expect(network.podProblems).toEqual([]);
  });

  test("a plugin that hangs delays no other pod, and its child processes are killed before DEL", async () => {
    const hang = `if [ $CNI_COMMAND$CNI_CONTAINERID = ADDa ]; then sleep 1000 & echo $! > "$CNI_PATH/child"; wait; fi`;
    const { root, start, calls, records } = setUp({ slow: `${hang}; ${succeed}` });
    const hung = (await start(2_000)).attach(requestOf("a")).catch(String);
    await until(() => calls().includes("ADD slow a"));
    expect(await hung).toContain('CNI plugin "slow" failed (ADD): slow timed out after 2 s');
    await until(() => records().length === 0);
    await until(() => !existsSync(`/proc/${readFileSync(join(root, "child"), "utf8").trim()}`));

    const network = await start();
    rmSync(join(root, "child"));
    const blocked = network.attach(requestOf("a"));
    await until(() => existsSync(join(root, "child")) && readFileSync(join(root, "child"), "utf8") !== "");
    await network.attach(requestOf("b"));
    process.kill(Number(readFileSync(join(root, "child"), "utf8")));
    await blocked;
    await network.destroy();
  });

  test("repair runs the plugins again for a live sandbox whose ADD was interrupted", async () => {
    const { root, start, install, calls } = setUp({ only: succeed });
    await (await start()).attach(requestOf("a"));
    const path = join(root, "state/cni/a.json");
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), result: undefined }));
    const next = await start();
    const rewire = (sandboxId: string) => next.attach(requestOf(sandboxId)).then(nothing);
    install("only", "[ $CNI_COMMAND != ADD ]");
    await next.repair(rewire);
    expect(next.podProblems).toMatchObject([{ code: "PodNetworkBroken", detail: expect.stringContaining("shop/a") }]);
    install("only", succeed);
    await next.repair(rewire);
    await next.repair(rewire);
    expect(next.podProblems).toEqual([]);
    expect(calls()).toEqual(["ADD only a", "DEL only a", "ADD only a", "DEL only a", "ADD only a"]);
    await next.destroy();
  });

  test.each(["repairing the plugin", "deleting the record"])("a failed DEL is reported until %s", async (remedy) => {
    const { start, install, records } = setUp({ flaky: failDelete });
    const network = await start();
    await network.attach(requestOf("a"));
    await network.detach("a");
    await until(() => network.podProblems.length > 0);
    const [problem] = network.podProblems;
    expect(problem!.detail).toBe('Pod shop/a: CNI plugin "flaky" failed (DEL): exit code 1');
    if (remedy === "repairing the plugin") install("flaky", succeed);
    else rmSync(/delete (\S+)/.exec(problem!.remedy!)![1]!);
    await until(() => network.repair(nothing).then(() => network.podProblems.length === 0));
    expect(records()).toEqual([]);
  });

  test("after a failed ADD, a plugin that had succeeded is retried and reported until its DEL succeeds", async () => {
    const { start, install, calls, records } = setUp({ ipam: failDelete, bad: "exit 1" });
    const network = await start();
    await expect(network.attach(requestOf("a"))).rejects.toThrow('"bad" failed (ADD)');
    await until(() => network.repair(nothing).then(() => calls().filter((call) => call === "DEL ipam a").length > 4));
    expect(network.podProblems).toMatchObject([{ detail: expect.stringContaining('"ipam" failed (DEL)') }]);
    install("ipam", succeed);
    await until(() => network.repair(nothing).then(() => records().length === 0));
    expect(network.podProblems).toEqual([]);
  });

  test("no pod is attached while too many cleanups are unfinished", async () => {
    const { root, start, install, records } = setUp({ only: succeed });
    await (await start()).attach(requestOf("a"));
    const record = readFileSync(join(root, "state/cni/a.json"), "utf8");
    for (let index = 1; index < 250; index++)
      writeFileSync(join(root, `state/cni/a${index}.json`), record.replaceAll('"a"', `"a${index}"`));
    rmSync(join(root, "only"));
    const network = await start();
    await network.retain(new Set());
    await until(() => network.podProblems.length === 250);
    install("only", succeed);
    await expect(network.attach(requestOf("b"))).rejects.toThrow("failed to release 250 earlier pods");
    rmSync(join(root, "state/cni/a.json"));
    rmSync(join(root, "only"));
    await until(() => network.repair(nothing).then(() => network.podProblems.length === 249));
    install("only", succeed);
    await network.attach(requestOf("b"));
    expect(records()).toContain("b.json");
    rmSync(join(root, "only"));
    await network.destroy();
  });

  test("the monitor reports a missing plugin and a failing STATUS, but the node stays ready", async () => {
    const { start, configure, install } = setUp({ down: `echo '{"code":50,"msg":"agent is down"}'; exit 1` });
    const { monitor } = await start();
    const failure = () => monitor.refresh().then(() => monitor.failure?.detail);
    expect(await failure()).toBe('CNI plugin "down" failed (STATUS): agent is down');
    configure("absent");
    expect(await failure()).toContain('needs the CNI plugin "absent"');
    expect(monitor.notReady).toBeUndefined();
    install("absent", succeed);
    expect(await failure()).toBeUndefined();
  });
});
