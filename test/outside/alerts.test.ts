/** Alerts in the real ntfy and Alertmanager. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { postAlert } from "#features/alerts/app/server.host.ts";
import { AlertChannel } from "#features/alerts/controllers/channel.ts";
import { alertPayloadOf } from "#features/alerts/controllers/formats.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { eventually } from "../support/eventually.ts";
import { liveMeta } from "../support/live-objects.ts";
import { cannotRun, noCondaPackage, noRoot, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { startAlertmanager, startNtfy } from "./programs.ts";

const alertOf = (name: string, summary = "It is silent.") =>
  ({
    id: name,
    code: "NodeNotReporting",
    severity: "critical",
    kind: "Node",
    name,
    summary,
    startTime: "2020-01-01T00:00:00Z",
  }) as const;

const get = (url: string) => fetch(url, { proxy: false });

test.skipIf(cannotRun(noCondaPackage("ntfy")))(
  "ntfy shows the largest message as text, and its refusal names no topic",
  async () => {
    const begun = Array.from({ length: 50 }, (_, at) => alertOf(`m${at}`, "é".repeat(200)));
    const message = { type: "changes", begun, firing: begun, replaced: [], ended: [] } as const;
    const payload = alertPayloadOf("ntfy", message, { receiver: "home", clusterId: "c", nowMs: 0 });
    await using ntfy = await startNtfy();
    await postAlert({ url: `${ntfy.origin}/topic` }, payload);
    const shown = await eventually("the message", async () => (await get(`${ntfy.origin}/topic/json?poll=1`)).json());
    expect(shown).toMatchObject({ title: "kubun (home): 50 new", priority: 4, message: payload.body });

    const auth = { NTFY_AUTH_FILE: join(testDirectory(), "users.db"), NTFY_AUTH_DEFAULT_ACCESS: "deny-all" };
    await using closed = await startNtfy(auth);
    await expect(postAlert({ url: `${closed.origin}/topic` }, payload)).rejects.toThrow(/status 403: .*"forbidden"/);
    await expect(postAlert({ url: `${closed.origin}/forbidden` }, payload)).rejects.not.toThrow("forbidden");
  },
);

test.skipIf(cannotRun(noRoot, noTool("alertmanager")))(
  "Alertmanager resolves an alert although the leader's clock is ahead",
  async () => {
    await using alertmanager = await startAlertmanager();
    // The resolution is sent after 70 simulated seconds, which is then 5 seconds in Alertmanager's future.
    const world = createFakeWorld({ startMs: Date.now() - 65_000 });
    const channel = new AlertChannel({ world, clusterId: "c", post: postAlert }, {});
    const receiver = {
      metadata: liveMeta({ name: "home" }),
      spec: { format: "alertmanager", secretName: "s" },
    } as const;
    const url = `${alertmanager.origin}/api/v2/alerts`;
    async function during(seconds: number, alerts: ReturnType<typeof alertOf>[]) {
      for (let at = 0; at < seconds; at += 10) {
        await channel.run(receiver, { url }, { alerts, isComplete: true });
        await world.advance(10_000);
      }
      return ((await (await get(url)).json()) as unknown[]).length;
    }
    expect(await during(50, [alertOf("m2")])).toBe(1);
    await during(30, []);
    const endMs = world.clock.now() - 10_000;
    await eventually("the end has passed", async () => Date.now() > endMs);
    expect(await during(70, [])).toBe(0);
  },
);
