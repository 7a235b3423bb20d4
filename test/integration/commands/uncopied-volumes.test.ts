/** Carries out each remedy of VolumesWithoutCopy with the real commands. */
import { expect } from "bun:test";
import { localVolumeAnnotations } from "#api/index.ts";
import { type ClusterState, problemCatalog, problemSources } from "#cmd/agent/problems.ts";
import { apiServer, hoursAgo, nowMs, run, setVariable, transcript } from "./harness.ts";
import { add, addBackup, addVolume, change, nodes, savedVolume, volumes } from "./objects.ts";

async function findProblem(more: object = {}) {
  const api = await apiServer();
  const keys = (Object.keys(problemSources) as (keyof ClusterState)[]).filter((key) =>
    /^(backup|namespaces|nodes|pods|persistent)/.test(key),
  );
  const lists = keys.map(async (key) => [key, (await api.call("GET", problemSources[key].path)).body.items]);
  const state = { ...Object.fromEntries(await Promise.all(lists)), ...more };
  return problemCatalog.find(state, { nowMs }).find(({ code }) => code === "VolumesWithoutCopy");
}

async function addUsedVolume(name: string, hours: number | undefined): Promise<void> {
  await addVolume(name, "m1");
  const annotations = { [localVolumeAnnotations.used]: hours === undefined ? null : hoursAgo(hours) };
  await change(volumes, `pv-${name}`, { metadata: { annotations } });
}

transcript("a volume without a copy is a problem until backups are scheduled or declined", async () => {
  setVariable("RESTIC_PASSWORD", "given");
  await add(nodes, "m1");
  await addUsedVolume("young", 23);
  await addUsedVolume("unused", undefined);
  expect(await findProblem()).toBeUndefined();
  for (const name of ["cache", "db"]) await addUsedVolume(name, 24);
  expect(await findProblem()).toMatchObject({
    detail: "default/cache, default/db",
    parameters: { count: 2, command: "agent backup schedule --to DIRECTORY" },
  });

  const moveTo = (volumeHandle: string) =>
    change(volumes, "pv-db", { metadata: { annotations: { [localVolumeAnnotations.directory]: volumeHandle } } });
  await moveTo("replicated.pv-db");
  const replicated = (phase: string, volumes?: object[]) => ({
    volumeReplications: [{ metadata: { name: "default.m1" }, spec: {}, status: { phase, volumes } }],
  });
  expect((await findProblem(replicated("Current")))?.detail).toBe("default/cache");
  expect((await findProblem(replicated("Unprotected")))?.detail).toBe("default/cache, default/db");
  const beside = replicated("Unprotected", [{ name: "pv-db", phase: "Current" }]);
  expect((await findProblem(beside))?.detail).toBe("default/cache");

  await run("volume exclude default/cache");
  expect((await findProblem())?.detail).toBe("default/db");
  await run("backup decline");
  expect(await findProblem()).toBeUndefined();
  await run("backup decline --undo -o json");
  expect(await findProblem()).toBeDefined();
  await run("backup schedule --to node:m1:/mnt");
  expect(await findProblem()).toBeUndefined();
  await run("backup schedule --suspend");
  expect((await findProblem())?.parameters["command"]).toBe("agent backup schedule");

  await addBackup("manual", 100, { volumes: [savedVolume("db")] });
  expect(await findProblem()).toBeUndefined();
});
