/**
 * Runs the commands in the documentation, and sends its manifests to an API server. See CONTRIBUTING.md for the rules.
 */
import { beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import pLimit from "p-limit";
import { cachedTool } from "#scripts/tools.ts";
import { kernelSupportsFamily } from "#lib/netlink/index.ts";
import { Machine, type MachineOptions } from "../docs/machine.ts";
import { manifestsOf } from "../docs/manifests.ts";
import { hasCommands, invocationsOf, isRunnableBlock, pages, shellCommandsOf, type TestedPage } from "../docs/pages.ts";
import { runPageCommands } from "../docs/reader.ts";
import { writeRunc } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noIpv6 } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, kubectlPath, skipReason } from "./harness.ts";
import { busyboxTar } from "./images.ts";

const etcdctl = cachedTool("etcdctl");
/** Binaries that pages use and that may not be installed. */
const present: Readonly<Record<string, boolean>> = {
  ...Object.fromEntries(["curl", "jq", "openssl", "restic"].map((name) => [name, Bun.which(name) !== null])),
  docker: Bun.which("docker") !== null && Bun.which("dockerd") !== null,
  etcdctl: etcdctl !== undefined,
};
const hasIpv6 = kernelSupportsFamily("IPv6");
const machines = pLimit(3);
/** Includes the wait for a free machine. The last page waits for all other pages, while other test files run too. */
const timeoutMs = 3_000_000;

describe.skipIf(cannotRun(skipReason))("the documentation", () => {
  const wrappers = testDirectory();
  let options: MachineOptions;
  beforeAll(async () => {
    await writeRunc(wrappers);
    const programs = {
      runc: join(wrappers, "runc"),
      agent: agentPath,
      kubectl: kubectlPath!,
      busybox: cachedTool("busybox")!,
    };
    const standIn = await busyboxTar({ "usr/share/nginx/html/index.html": "<title>Welcome to nginx!</title>\n" });
    options = { programs: { ...programs, ...(etcdctl ? { etcdctl } : {}) }, standIn };
    const shown = pages
      .flatMap(({ blocks }) => blocks)
      .filter((block) => hasCommands(block) && block.language !== "setup");
    const run = shown.filter(isRunnableBlock);
    console.log(
      `${run.length} of ${shown.length} command blocks are run, with ${run.flatMap(shellCommandsOf).length} commands`,
    );
  });

  for (const page of pages.filter(({ blocks }) => blocks.some(isRunnableBlock))) {
    const missing = missingProgram(page);
    test.concurrent.skipIf(
      cannotRun(
        skipReason,
        missing && `${missing} is not installed`,
        page.file === "docs/guides/pod-network.md" && noIpv6,
      ),
    )(`the commands of ${page.file} work`, () => machines(() => runPageCommands(page.blocks, options)), timeoutMs);
  }

  test.concurrent("all manifests pass a strict dry run", () => machines(checkManifests), timeoutMs);

  test.concurrent(
    "failing commands and mismatched output are detected",
    () =>
      machines(async () => {
        const follow = (text: string) =>
          runPageCommands(
            [{ location: "page.md:1", language: "console", marks: new Map([["new-machine", ""]]), text }],
            options,
          );
        await follow("$ name=m1\n$ echo $name\nm1");
        await expect(follow("$ agent nonsense | cat")).rejects.toThrow("page.md:1: agent nonsense");
        await expect(follow("$ echo 0/1\n1/1")).rejects.toThrow("the page shows");
      }),
    timeoutMs,
  );

  async function checkManifests(): Promise<void> {
    await using machine = new Machine(options);
    expect(await machine.startNode(`agent up --pod-cidr 10.42.0.0/16${hasIpv6 ? ",fd00:42::/56" : ""}`)).toMatchObject({
      code: 0,
    });
    await machine.run("export KUBECONFIG=/var/lib/kubun/admin.kubeconfig");
    // Gateways and snapshots are custom resources, which the cluster defines shortly after it starts.
    await eventually(
      "all kinds",
      async () =>
        (await machine.run("kubectl get gateways,httproutes,volumesnapshots,nodepools,addresspools")).code === 0,
    );
    const { output: table } = await machine.run("kubectl api-resources --no-headers");
    const rows = table
      .trim()
      .split("\n")
      .map((line) => line.split(/\s+/));
    const versions = new Map(rows.map((row) => [row.at(-1)!, row.at(-3)!]));
    const manifests = pages.flatMap(({ blocks }) => blocks.flatMap((block) => manifestsOf(block, versions)));
    // Each file is named after its block, and kubectl puts that name into its errors.
    for (const [index, { location, object, isPart }] of manifests.entries())
      await machine.writeFile(
        `${isPart ? "parts" : "whole"}/${location.replace(/\W/g, "-")}-${index}.json`,
        JSON.stringify(object),
      );
    await machine.writeFile(
      "parts/mistake.json",
      JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "a" }, spec: { volume: [] } }),
    );
    await machine.run("kubectl create namespace team");
    const dryRun = (directory: string) =>
      machine.run(`kubectl create --dry-run=server --validate=strict -f ${directory} >/dev/null`);
    expect(await dryRun("whole")).toMatchObject({ code: 0 });
    const refused = (await dryRun("parts")).output
      .split("\n")
      .filter((line) => /^error|^Error from server \((?!Invalid|Forbidden)/.test(line));
    expect(refused).toEqual([expect.stringMatching(/mistake\.json.*unknown field "spec\.volume"/)]);
    console.log(`${manifests.length} manifests are checked`);
  }
});

function missingProgram({ blocks }: TestedPage): string | undefined {
  const commands = blocks.filter(isRunnableBlock).flatMap(shellCommandsOf);
  return commands
    .flatMap(({ command }) =>
      invocationsOf(command).map(([name, verb]) => (name === "agent" && verb === "backup" ? "restic" : name!)),
    )
    .find((name) => present[name] === false);
}
