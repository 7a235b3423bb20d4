/** Follows the three-node installation in docs/getting-started/install.md on machines with a real systemd. */
import { expect, test } from "bun:test";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { splitByMachine } from "#scripts/docs/shell.ts";
import { pages, shellCommandsOf } from "../docs/pages.ts";
import { matchesDocumentedOutput } from "../docs/shown-output.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, skipReason } from "./harness.ts";
import { SystemdCluster, until } from "./systemd-cluster.ts";
import { noSystemd } from "./systemd-machine.ts";

/** The machines run no SSH server, so this `scp` copies between their home directories, which are siblings. */
const shellFunctions = `
sudo() { "$@"; }
scp() { cp -t "../$(tr -d : <<<"\${!#}")" "\${@:1:$#-1}"; }
`;

test.skipIf(cannotRun(skipReason, noSystemd))(
  "the documented block installs three servers, and the cluster survives the loss of the first",
  async () => {
    const [block, ...others] = pages
      .flatMap(({ blocks }) => blocks)
      .filter(({ text }) => /^m3\$ .*agent install/m.test(text));
    expect(others.map(({ location }) => location)).toEqual([]);

    await using cluster = new SystemdCluster(3);
    const { machines } = cluster;
    const homes = testDirectory();
    writeFileSync(join(homes, "hosts"), machines.map(({ address, name }) => `${address} ${name}\n`).join(""));
    for (const machine of machines) {
      mkdirSync(join(homes, machine.name));
      await machine.boot();
      await machine.must("sh", "-c", 'cat "$0" >>/etc/hosts', join(homes, "hosts"));
    }
    mkdirSync(join(homes, "m1", "dist"));
    symlinkSync(agentPath, join(homes, "m1", "dist", "agent"));

    for (const { machine: name, steps } of splitByMachine(shellCommandsOf(block!))) {
      const machine = machines.find((each) => each.name === name)!;
      for (const { command, output: shown } of steps) {
        const output = await machine.must("bash", "-ec", `${shellFunctions}cd "$0"; ${command}`, join(homes, name));
        if (shown !== "") expect(matchesDocumentedOutput(shown, output), output).toBe(true);
      }
    }

    for (const machine of machines) expect(await machine.must("systemctl", "is-enabled", "kubun")).toBe("enabled\n");
    await until("no problem is reported", () => machines[1]!.must("agent", "status"));
    await machines[0]!.cutPower();
    await until("a write succeeds", () => machines[1]!.must("agent", "create", "namespace", "after"));
  },
  600_000,
);
