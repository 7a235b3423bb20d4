/** How a PodDisruptionBudget learns the desired number of pods, one reconciliation at a time. */
import { expect, test } from "bun:test";
import { type DiscoveredResource, resourceReferences } from "#api/client/index.ts";
import { disruptionController } from "#control/controllers/poddisruptionbudget/controller.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";
import { apiErrorResponse, podOf, readiness } from "./storage-objects.ts";

const { podDisruptionBudgets: budgets, pods } = resourceReferences;
const api = new SharedApiServer();

const databases = { group: "example.com", version: "v1", plural: "databases", namespaced: true } as DiscoveredResource;
const database = { apiVersion: "example.com/v1", kind: "Database", name: "db", uid: "db", controller: true };
const missingSet = { ...database, apiVersion: "apps/v1", kind: "ReplicaSet" };
const scale = (replicas: number, uid = "db") => Response.json({ metadata: { uid }, spec: { replicas } });
const one = { maxUnavailable: 1 };

test.each([
  ["an operator wants two", one, [database], scale(2), "1 SufficientPods"],
  ["an operator wants three", one, [database], scale(3), "0 InsufficientPods"],
  ["the owner has no scale", one, [database], apiErrorResponse(404, "NotFound"), "0 SyncFailed"],
  ["the owner was replaced", one, [database], scale(2, "other"), "0 SyncFailed"],
  ["the ReplicaSet is gone", one, [missingSet], apiErrorResponse(404, "NotFound"), "0 SyncFailed"],
  ["they have no owner", one, [], undefined, "0 InsufficientPods"],
  ["the budget needs no scale", { minAvailable: 1 }, [database], apiErrorResponse(404, "NotFound"), "1 SufficientPods"],
])("computes disruptionsAllowed for two ready pods if %s", async (_, spec, ownerReferences, response, expected) => {
  const status = { phase: "Running", ...readiness(true).status };
  for (const name of ["a", "b"]) await api.add(pods, podOf(name, [], { metadata: { ownerReferences }, status }));
  await api.add(budgets, { metadata: { name: "db" }, spec: { ...spec, selector: {} } });
  const controller = new ControllerStepper(api, disruptionController, {}, { findKind: () => databases });
  controller.intercept = (line) => line === "GET databases/db/scale" && response;
  await controller.reconcile("default/db");
  const { disruptionsAllowed, conditions } = (await api.get(budgets, "db")).status!;
  expect(`${disruptionsAllowed} ${conditions![0]!.reason}`).toBe(expected);
});
