/** `agent install` of the current binary takes over a node that a released commit has installed. */
import { expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { releasedCommits } from "#scripts/released-commits.ts";
import { writeBusyboxImages } from "../compose/images.ts";
import { agentPath, skipReason } from "../e2e/harness.ts";
import { noSystemd, SystemdMachine } from "../e2e/systemd-machine.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { isSince, requireOldBinary, until } from "./site.ts";

/** `before` is the flag's name in commit 3dbbe6f3. */
const settings = [
  { before: "history-age", now: "history-retention", value: "72h" },
  { before: "store-size", now: "store-quota", value: "300" },
  { before: "snapshot-keep", now: "snapshot-retention", value: "3" },
  { before: "voters-max", now: "max-voters", value: "3" },
  { before: "replace-after", now: "replace-voter-after", value: "10m" },
  { before: "pod-logs", now: "pod-logs-dir", value: "/var/log/my-pods" },
  { before: "node-name", now: "node-name", value: "kitchen" },
];

const camelCase = (flag: string) => flag.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());

// From format 3 on, `agent upgrade` does this.
for (const old of releasedCommits.filter(({ format }) => format < 3)) {
  test.skipIf(cannotRun(skipReason, noSystemd))(
    `a node installed by ${old.commit.slice(0, 8)} keeps its settings and its application`,
    async () => {
      using segment = new NetworkSegment(1);
      await using machine = new SystemdMachine(segment.machines[0]);
      const agent = (line: string, ...rest: string[]) => machine.must("agent", ...line.split(" "), ...rest);
      const oldBinary = join(testDirectory(), "agent");
      copyFileSync(requireOldBinary(old), oldBinary);
      await machine.boot();
      const flags = settings.map(({ before, now, value }) => `--${isSince(old, "3df04795") ? now : before}=${value}`);
      await machine.must(oldBinary, "install", "--no-check", ...flags);
      await agent("image load", await writeBusyboxImages(testDirectory()));
      await agent("deploy blog --image server:1 --port 80 --volume /data --env VERSION=one");
      await agent("exec deployment/blog -- sh -c", "echo post > /data/note");
      const ca = await agent("certs ingress-ca");

      const expectApplication = async () => {
        const curl = ["sh", "-c", 'echo "$0" | curl -fsS -m 5 --cacert /dev/stdin https://blog.localhost/', ca];
        expect(await until("the blog responds", () => machine.must(...curl))).toBe("one\n");
        expect(await until("the note is read", () => agent("exec deployment/blog -- cat /data/note"))).toBe("post\n");
        expect(await agent("get nodes -o name")).toBe("node/kitchen\n");
        await until("agent status reports no problem", () => agent("status"));
      };

      await machine.must("systemctl", "stop", "kubun");
      if (old.format === 2) {
        // Another new build has installed itself, and has then failed to convert the node.
        await machine.must("cp", oldBinary, "/var/lib/kubun/agent.previous");
        await machine.must(
          "sh",
          "-c",
          `rm /usr/local/bin/agent; (cat ${agentPath}; echo) | install /dev/stdin /usr/local/bin/agent`,
        );
      }
      await machine.must(agentPath, "install", "--no-check");
      await machine.must("cmp", agentPath, "/usr/local/bin/agent");
      await machine.must("cmp", oldBinary, "/var/lib/kubun/agent.previous");
      await expectApplication();
      const config = Bun.YAML.parse(await machine.must("cat", "/etc/kubun/config.yaml")) as Record<string, unknown>;
      expect(Object.fromEntries(Object.entries(config).map(([key, value]) => [key, String(value)]))).toEqual(
        Object.fromEntries(settings.map(({ now, value }) => [camelCase(now), value])),
      );

      await machine.reboot();
      await expectApplication();
    },
  );
}
