import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import {
  composeLabels,
  isServiceDown,
  servicePodsOf,
  type ProjectHandle,
  composeServiceOf,
  podContainerState,
  takeProjectSnapshot,
} from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { formatLines, formatListing, listingFlags } from "./listing.ts";
import { connectToProject } from "./project.ts";
import { dockerStateOf } from "./ps.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("ls", "list the projects")
  .inherits(projectFlags)
  .connected()
  .option("-a, --all", "include the projects that are stopped")
  .option("-q, --quiet", "print only the project names")
  .with(listingFlags)
  .with(unsupportedFlags({ "--filter <filter>": "filter the output of -q or -o json" }))
  .examples("agent compose ls -a");

type Options = OptionsOf<typeof syntax>;

export const composeLsCommand = syntax.runs("non-destructive", composeLs);

async function composeLs(io: Io, options: Options): Promise<number> {
  const { client, namespace: own } = await openSession(io, options);
  const { deployments, jobs, cronJobs, daemonSets } = resourceReferences;
  const listIn = (namespace: string | undefined) =>
    Promise.all(
      [deployments, jobs, cronJobs, daemonSets].map((resource: ResourceReference<KubeObject>) =>
        client.list(resource, { namespace, labelSelector: composeLabels.project }),
      ),
    );
  const lists = await listIn(options.namespace).catch((error: unknown) => {
    if (!isReason(error, "Forbidden") || options.namespace !== undefined) throw error;
    io.error(`Warning: you may not list all namespaces, so only the projects in ${own} are shown\n`);
    return listIn(own);
  });
  const keys = lists.flatMap(({ items }) =>
    items.map(({ metadata }) => `${metadata.labels![composeLabels.project]} ${metadata.namespace}`),
  );
  const { handle } = await connectToProject(io, options, "");
  const rows = [];
  let exitCode = 0;
  for (const key of new Set(keys.sort())) {
    const [project = "", namespace = ""] = key.split(" ");
    const states = await statesOf({ ...handle, project, namespace }).catch((error: unknown) => {
      io.signal.throwIfAborted();
      io.error(`error: cannot read the project ${namespace}/${project}: ${oneLine(errorMessage(error))}\n`);
      exitCode = 1;
      return ["unknown"];
    });
    const counts = Array.from(Map.groupBy(states.sort(), String), ([state, all]) => `${state}(${all.length})`);
    if (options.all || states.some((state) => state !== "exited"))
      rows.push({ Name: project, Status: counts.join(", "), Namespace: namespace });
  }
  if (options.quiet) io.out(formatLines(rows.map(({ Name }) => Name)));
  else io.out(formatListing(rows, { NAME: "Name", STATUS: "Status", NAMESPACE: "Namespace" }, options));
  return exitCode;
}

/** Returns the state of each container. A stopped service counts as one exited container. */
async function statesOf(handle: ProjectHandle): Promise<string[]> {
  const snapshot = await takeProjectSnapshot(handle);
  return snapshot.workloads.flatMap((workload) => {
    const states = servicePodsOf(snapshot, composeServiceOf(workload)!).map((pod) =>
      dockerStateOf(podContainerState(snapshot, pod)),
    );
    if (workload.kind === "CronJob" && !states.includes("running"))
      return isServiceDown(snapshot, workload) ? "exited" : "scheduled";
    return states.length > 0 ? states : [isServiceDown(snapshot, workload) ? "exited" : "created"];
  });
}
