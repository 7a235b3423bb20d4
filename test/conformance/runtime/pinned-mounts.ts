/** The check for runtimes whose daemon follows symlinks in the source of a mount (Kubernetes CVE-2017-1002101). */
import { expect } from "bun:test";
import { mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { collectLog, containerConfig, expectRuntimeError } from "./contract.ts";
import type { DefineContractTest } from "./pod-features.ts";

export function checkPinnedMounts(check: DefineContractTest): void {
  check("a link that appears in a volume is not followed", "real", async ({ harness, runtime, sandbox }) => {
    const hostPath = join(harness.directory, "volume");
    mkdirSync(hostPath);
    writeFileSync(join(hostPath, "inside"), "");
    const mounts = [
      { hostPath, isResolved: true, containerPath: "/v", readOnly: false, propagation: "private" },
    ] as const;
    const { id } = await sandbox();
    const create = (name: string) =>
      runtime.createContainer(id, containerConfig(harness, name, { command: ["ls", "/v"], mounts }));
    const containerId = await create("early");
    renameSync(hostPath, `${hostPath}.moved`);
    symlinkSync("/etc", hostPath);
    await runtime.startContainer(containerId);
    expect(await collectLog(runtime.readLog(containerId, { follow: true }))).toBe("inside\n");
    expect((await expectRuntimeError(create("late"))).type).toBe("CreateFailed");
    await runtime.removeSandbox(id);
    expect(readdirSync(`${hostPath}.moved`)).toEqual(["inside"]);
  });
}
