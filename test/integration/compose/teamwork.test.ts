import { expect, test } from "bun:test";
import { changeStoredVariables, readStoredVariables } from "#features/compose/api/index.ts";
import { deploy, Project, useCluster } from "./project.ts";

useCluster();

test("stored variables keep concurrent edits, and outlive rollback and down", async () => {
  const project = new Project();
  await changeStoredVariables(project.begin(), { OLD: "x" });
  await project.up({ web: {} });
  const edits: Record<string, string | null>[] = [{ A: "한\n$" }, { B: "" }, { OLD: null }];
  await Promise.all(edits.map((edit) => changeStoredVariables(project.begin(), edit)));
  await project.up({ web: { environment: { V: "2" } } });
  await project.rollBack();
  await project.down({ deletesHistory: true });
  expect(await readStoredVariables(project.begin())).toEqual({ A: "한\n$", B: "" });
  project.intercept = () =>
    Response.json({ kind: "Status", reason: "Forbidden", code: 403, message: "denied" }, { status: 403 });
  await expect(readStoredVariables(project.begin())).rejects.toThrow();
});

test("up and run refuse to switch to other data until it is confirmed, also after down", async () => {
  const project = await deploy({ db: { volumes: ["data:/d"] } });
  const renamed = { db: { volumes: ["shared:/d"] } };
  const change = "db: the data at /d would change from the volume data to the volume shared";
  await expect(project.up(renamed, { services: [], prepared: ["db"] })).rejects.toThrow(change);
  const risk = { type: "replace", name: "db", items: ["/d", "the volume data", "the volume shared"] } as const;
  await project.down();
  await expect(project.up(renamed, { accepted: [{ ...risk, name: "other" }] })).rejects.toThrow(change);
  expect(await project.claims()).toEqual(["data"]);
  await project.up(renamed, { accepted: [risk] });
  expect(await project.up(renamed)).toBeUndefined();
});
