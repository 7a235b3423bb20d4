/** Where log collectors find the logs of containers, and when these are removed. */
import { expect, test } from "bun:test";
import { startKubelet } from "./harness.ts";

const logs = "/var/log/pods";

test("log symlinks name the pod, namespace and container, and are kept with the logs for a minute after the pod is deleted", async () => {
  await using t = await startKubelet({ logDirectory: logs });
  const { metadata } = await t.createPod("web", {});
  await t.untilPhase("web", "Running");
  const { id } = (await t.runtime.listContainers())[0]!;
  const other = await t.createPod("web-2", {});
  await t.untilPhase("web-2", "Running");
  const links = () => [...t.host.files].filter(([path]) => path.startsWith("/var/log/containers/"));
  expect(links()).toHaveLength(2);
  expect(links()).toContainEqual([
    `/var/log/containers/web_default_app-${id}.log`,
    `→ ${logs}/default_web_${metadata.uid}/app/0.log`,
  ]);

  const directory = `${logs}/default_web_${metadata.uid}`;
  t.host.put(`${directory}/app/0.log`, "last words");
  const logOfOther = `${logs}/default_web-2_${other.metadata.uid}/app/0.log`;
  t.host.put(logOfOther, "still there");
  await t.api.call("DELETE", "/api/v1/namespaces/default/pods/web", { gracePeriodSeconds: 0 });
  await t.until("web", (pod) => pod === undefined);
  expect(t.host.files.has(`${directory}/app/0.log`)).toBe(true);
  // The kubelet forgets its timers, but not the logs.
  await t.restart();
  await t.world.advance(60_000);
  await t.eventually(() => !t.host.files.has(`${directory}/app/0.log`));
  await t.eventually(async () => (await t.host.list(`/var/lib/kubelet/pods/${metadata.uid}`)).length === 0);
  expect(links().map(([path]) => path.split("_")[0])).toEqual(["/var/log/containers/web-2"]);
  expect(t.host.files.has(logOfOther)).toBe(true);
});

test("logs are retained for a crash-looping container's last two runs", async () => {
  await using t = await startKubelet({
    logDirectory: logs,
    simulation: { script: () => ({ exitCode: 1, exitAfterMs: 0 }) },
  });
  const { metadata } = await t.createPod("web", {});
  const directory = `${logs}/default_web_${metadata.uid}/app`;
  for (const attempt of [0, 1, 2, 10]) t.host.put(`${directory}/${attempt}.log`, "");
  t.host.put(`${directory}/1.log.1`, "");
  await t.until("web", (pod) => (pod?.status?.containerStatuses?.[0]?.restartCount ?? 0) >= 3, { seconds: 300 });
  await t.eventually(async () => (await t.host.list(directory)).join() === "2.log,10.log");
  expect((await t.host.list("/var/log/containers")).length).toBe(2);
});
