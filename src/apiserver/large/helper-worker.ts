/** Entry file of the thread that works on large objects. helper-thread.ts starts it. */
import { realpathSync } from "node:fs";
import { setPriority } from "node:os";
import { ApiError, type ResourceDefinition, resources } from "#api/index.ts";
import { resourcesOf } from "#api/crd/index.ts";
import { assert } from "#lib/base/index.ts";
import { UnknownResource } from "./large-objects.ts";
import { createLargeTasks, type LargeTasks, type ResourceReference } from "./tasks.ts";
import { FieldOwners } from "../registry/field-owners.ts";
import { withServerRules } from "../registry/server-rules.ts";
import { Versions } from "../registry/versions.ts";
import type { HelperCall, HelperReply, HelperSetup, HelperStarted } from "./helper-thread.ts";

declare const self: Worker;

const versions = new Versions(resources.map(withServerRules));
let tasks: LargeTasks;

// The priority of this thread alone: the other threads of the agent run first.
setPriority(10);
self.postMessage({ procPath: realpathSync("/proc/thread-self") } satisfies HelperStarted);

self.onmessage = ({ data }: MessageEvent<HelperSetup | HelperCall>) => {
  if ("id" in data) void answer(data).then((reply) => self.postMessage(reply));
  else tasks = createLargeTasks(find, versions, new FieldOwners(versions, data.fieldTracking));
};

function find({ custom, ...of }: ResourceReference): ResourceDefinition {
  if (custom?.definition) versions.replace(custom.definition.metadata.name!, resourcesOf(custom.definition));
  const found = versions.find(of);
  if (custom !== undefined && found?.custom?.id !== custom.id) throw new UnknownResource();
  assert(found, `unknown resource ${of.group}/${of.version}/${of.resource}`);
  return found;
}

async function answer({ id, name, task }: HelperCall): Promise<HelperReply> {
  try {
    return { id, result: await (tasks[name] as (of: unknown) => unknown)(task) };
  } catch (error) {
    if (error instanceof ApiError) return { id, status: error.status };
    if (error instanceof UnknownResource) return { id, isUnknownResource: true };
    const { message, stack } = error instanceof Error ? error : new Error(String(error));
    return { id, error: message, stack };
  }
}
