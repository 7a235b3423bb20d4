/** Conditions that the host tests wait for. */
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import type { Host } from "./host.ts";
import { diagnosesText, withConsequences } from "../support/problems.ts";

export const waitMs = 120_000;

/** Mounts over the host's /etc and /run, because firewalls and DHCP clients write there. */
export async function overlayHostConfig(): Promise<AsyncDisposable> {
  const directory = testDirectory();
  for (const name of ["upper", "work"]) mkdirSync(join(directory, name));
  const layers = `lowerdir=/etc,upperdir=${directory}/upper,workdir=${directory}/work`;
  await mustRun(["mount", "-t", "overlay", "-o", layers, "overlay", "/etc"]);
  await mustRun(["mount", "-t", "tmpfs", "tmpfs", "/run"]);
  return {
    [Symbol.asyncDispose]: async () => {
      await mustRun(["umount", "--lazy", "/etc", "/run"]);
    },
  };
}

/** Waits for an `agent status` problem that matches `pattern`, and returns it. */
export const waitForHostProblem = (host: Host, pattern: RegExp) =>
  eventually(
    `the problem ${pattern}`,
    async () => {
      const { problems } = await host.status();
      const found = withConsequences(problems).find((each) => pattern.test(`${each.what} ${diagnosesText([each])}`));
      return found ?? Promise.reject(new Error(JSON.stringify(problems)));
    },
    waitMs,
  );

export const waitForHealthyHost = (host: Host) =>
  eventually(
    "no problems",
    async () => {
      const status = await host.status();
      return status.healthy || Promise.reject(new Error(JSON.stringify([status.problem, ...status.problems])));
    },
    waitMs,
  );

/** Waits until `agent status` prints this line about the pod network. */
export const waitForPeerPath = (host: Host, line: RegExp) =>
  eventually(`the path ${line}`, async () => expect((await host.agent("status")).stdout).toMatch(line) ?? true, waitMs);

/** Returns the command at the end of a kubun message. */
export function suggestedCommandIn(text: string | undefined): string {
  expect(text).toContain(", run: ");
  return /, run: (.*)/.exec(text!)![1]!;
}
