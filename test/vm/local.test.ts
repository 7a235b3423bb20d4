/** Tests `agent local` in Docker with cgroup v2 and systemd, as on a typical laptop. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { agentPath, skipReason } from "../e2e/harness.ts";
import { busyboxImage, busyboxTar } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const pod = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "limited" },
  spec: {
    containers: [
      { name: "main", image: busyboxImage, command: ["sleep", "100000"], resources: { limits: { memory: "32Mi" } } },
    ],
  },
};

test.skipIf(cannotRun(skipReason, noVirtualMachine(), noTool("guest-docker")))(
  "a local cluster applies pod memory limits",
  async () => {
    const image = join(testDirectory(), "busybox.tar");
    writeFileSync(image, await busyboxTar());
    const files = { "/usr/bin/agent": agentPath, "/busybox.tar": image };
    await using machine = await VirtualMachine.boot({ files, tools: ["guest-docker"], memoryMebibytes: 2048 });
    const until = (what: string, script: string) =>
      eventually(what, () => machine.sh(script), emulationMsMax / 3, 4_000);
    await machine.sh(
      "ln -s xtables-nft-multi /usr/sbin/iptables; systemd-run --unit daemon --property Delegate=yes dockerd",
    );
    expect(
      await until("Docker", "docker version >/dev/null; docker info --format '{{.CgroupVersion}} {{.CgroupDriver}}'"),
    ).toBe("2 systemd\n");

    await machine.sh("agent local create");
    await machine.sh(`docker exec -i kubun-local-1 agent image import - ${busyboxImage} </busybox.tar`);
    await machine.sh(`echo '${JSON.stringify(pod)}' | agent apply -f -`);
    expect(await until("the pod runs", "agent exec limited -- cat /sys/fs/cgroup/memory.max")).toBe(
      `${32 * 2 ** 20}\n`,
    );
    expect(await machine.sh("agent status")).toContain("No problems");
  },
  emulationMsMax,
);
