/** Entry point of the worker thread, started by worker-thread.ts. */
import { realpathSync } from "node:fs";
import { setPriority } from "node:os";
import { ApiError, type ResourceDefinition, resources } from "#api/index.ts";
import { crdResourcesOf } from "#api/crd/index.ts";
import { assert } from "#lib/base/index.ts";
import { serveThread } from "#lib/rpc/io.ts";
import { UnknownResourceError } from "./offloader.ts";
import { createOffloadTasks, type OffloadTasks, type ResourceReference } from "./tasks.ts";
import { FieldOwners } from "../registry/field-owners.ts";
import { withServerRules } from "../registry/server-rules.ts";
import { ApiScheme } from "../registry/scheme.ts";
import type { OffloadResult, WorkerFunctions } from "./worker-thread.ts";

const versions = new ApiScheme(resources.map(withServerRules));
let tasks: OffloadTasks;

// Lowers the priority of this thread only, so that the agent's other threads run first.
setPriority(10);

serveThread<WorkerFunctions>({
  setUp(fieldTracking) {
    tasks = createOffloadTasks(find, versions, new FieldOwners(versions, fieldTracking));
    return realpathSync("/proc/thread-self");
  },
  run,
});

function find({ custom, ...of }: ResourceReference): ResourceDefinition {
  if (custom?.definition) versions.replace(custom.definition.metadata.name!, crdResourcesOf(custom.definition));
  const found = versions.find(of);
  if (custom !== undefined && found?.custom?.id !== custom.id) throw new UnknownResourceError();
  assert(found, `unknown resource ${of.group}/${of.version}/${of.resource}`);
  return found;
}

async function run(name: keyof OffloadTasks, task: unknown): Promise<OffloadResult> {
  try {
    return { type: "done", result: await (tasks[name] as (of: unknown) => unknown)(task) };
  } catch (error) {
    if (error instanceof ApiError) return { type: "refused", status: error.status };
    if (error instanceof UnknownResourceError) return { type: "unknownResource" };
    throw error;
  }
}
