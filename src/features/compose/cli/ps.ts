import { formatAge } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import type { CronJob } from "#api/types/batch.v1.ts";
import {
  composeServiceOf,
  type ContainerState,
  displayImageOf,
  hasHealthcheck,
  imageInfoOf,
  isOneOff,
  isStopped,
  podContainerState,
  type ProjectSnapshot,
  replicasToRun,
  servicePodsOf,
  serviceTemplateOf,
  takeProjectSnapshot,
  type Workload,
  workloadsOf,
} from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { containerNameOf } from "./follow-logs.ts";
import { formatLines, formatListing } from "./listing.ts";
import { connectToProject, projectNameOf } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("ps [service...]", "list the containers")
  .inherits(projectFlags)
  .connected()
  .option("-a, --all", "include stopped services, exited containers and those started by run")
  .option("-q, --quiet", "print only the pod names")
  .option("--services", "print only the service names")
  .choice("--format <format>", "table, or json with one line per container", ["table", "json"])
  .outputs("table", "json", "yaml")
  .choice("--status <status>", "list only the containers in this state", [
    "running",
    "restarting",
    "exited",
    "created",
    "scheduled",
    "unknown",
  ])
  .with(
    unsupportedFlags({
      "--filter <filter>": "use --status",
      "--no-trunc | --orphans": "omit it, because that is the default",
    }),
  )
  .examples("agent compose ps", "agent compose ps -a -o json");

type Options = OptionsOf<typeof syntax>;

export const composePsCommand = syntax.runs("non-destructive", composePs);

async function composePs(io: Io, args: readonly string[], options: Options): Promise<void> {
  const { handle } = await connectToProject(io, options, projectNameOf(options, args));
  const snapshot = await takeProjectSnapshot(handle);
  const pods = snapshot.pods.filter(
    (pod) =>
      composeServiceOf(pod) !== undefined &&
      (args.length === 0 || args.includes(composeServiceOf(pod)!)) &&
      (options.all || !isOneOff(pod)),
  );
  const { scheduled = [], others = [] } = Object.groupBy(workloadsOf(snapshot, args), ({ kind }) =>
    kind === "CronJob" ? "scheduled" : "others",
  );
  const stopped = others.filter(
    (each) =>
      isStopped(each) && replicasToRun(each) > 0 && servicePodsOf(snapshot, composeServiceOf(each)!).length === 0,
  );
  const rows = [
    ...pods.map((pod) => rowOf(handle.project, snapshot, pod)),
    ...stopped.map((each) => stoppedRowOf(handle.project, each)),
    ...scheduled.map((each) => scheduledRowOf(handle.project, snapshot, each as CronJob)),
  ]
    .filter(({ State }) => (options.status ? State === options.status : options.all || State !== "exited"))
    .sort((a, b) => a.Name.localeCompare(b.Name, "en", { numeric: true }));
  if (options.quiet) return io.out(formatLines(rows.flatMap(({ ID }) => ID || [])));
  if (options.services) return io.out(formatLines(new Set(rows.map(({ Service }) => Service))));
  if (options.format === "json") return io.out(formatLines(rows.map((row) => JSON.stringify(row))));
  const columns = {
    NAME: "Name",
    IMAGE: "Image",
    SERVICE: "Service",
    NODE: "Node",
    STATUS: "Status",
    PORTS: "Ports",
  } as const;
  io.out(formatListing(rows, columns, options));
}

/** A stopped service has no pod, and so no ID or exit code. */
const stoppedRowOf = (project: string, workload: Workload) => ({
  ID: "",
  Name: `${project}-${composeServiceOf(workload)}-1`,
  Image: displayImageOf(serviceTemplateOf(workload).spec!.containers[0]!.image!),
  Project: project,
  Service: composeServiceOf(workload)!,
  Node: "",
  State: "exited",
  Health: "",
  ExitCode: null,
  Status: "Stopped",
  Ports: "",
  Publishers: [],
});

/** Describes the schedule itself. Each run has its own row. */
function scheduledRowOf(project: string, snapshot: ProjectSnapshot, cronJob: CronJob) {
  const row = { ...stoppedRowOf(project, cronJob), Name: `${project}-${composeServiceOf(cronJob)}` };
  if (isStopped(cronJob)) return row;
  const last = servicePodsOf(snapshot, row.Service).at(-1);
  const outcome = last ? `, last run: ${rowOf(project, snapshot, last).Status}` : "";
  return { ...row, State: "scheduled", Status: `Scheduled (${cronJob.spec.schedule})${outcome}` };
}

export const dockerStateOf = ({ type }: ContainerState): string =>
  type === "starting" || type === "unhealthy" ? "running" : type === "failed" ? "created" : type;

/** Field names match `docker compose ps --format json`. */
function rowOf(project: string, snapshot: ProjectSnapshot, pod: Pod) {
  const state = podContainerState(snapshot, pod);
  const [container] = pod.spec.containers;
  const { running, terminated } = pod.status?.containerStatuses?.[0]?.state ?? {};
  const age = formatAge(running?.startedAt ?? terminated?.finishedAt, snapshot.nowMs);
  const [workload] = workloadsOf(snapshot, [composeServiceOf(pod)!]);
  const isChecked = hasHealthcheck(pod, workload && imageInfoOf(workload));
  const health =
    state.type === "starting" || state.type === "unhealthy"
      ? state.type
      : state.type === "running" && isChecked
        ? "healthy"
        : "";
  const publishers = publishersOf(snapshot, pod);
  return {
    ID: pod.metadata.name,
    Name: isOneOff(pod) ? pod.metadata.name : `${project}-${containerNameOf(snapshot, pod)}`,
    Image: displayImageOf(container!.image!),
    Project: project,
    Service: composeServiceOf(pod)!,
    Node: pod.spec.nodeName ?? "",
    State: dockerStateOf(state),
    Health: health,
    ExitCode: "exitCode" in state ? state.exitCode : 0,
    Status: pod.metadata.deletionTimestamp && state.type !== "unknown" ? "Stopping" : statusOf(state, age, health),
    Ports: publishers
      .map((each) => `${each.URL}:${each.PublishedPort}->${each.TargetPort}/${each.Protocol}`)
      .join(", "),
    Publishers: publishers,
  };
}

function statusOf(state: ContainerState, age: string, health: string): string {
  switch (state.type) {
    case "created":
      return "Created";
    case "failed":
      return `Created: ${state.detail}`;
    case "unknown":
      return `Unknown: ${state.detail}`;
    case "exited":
      return `Exited (${state.exitCode}) ${age} ago`;
    case "restarting":
      return `Restarting (${state.exitCode})`;
    default:
      return `Up ${age}${health && ` (${health === "starting" ? "health: starting" : health})`}`;
  }
}

export function publishersOf({ services }: ProjectSnapshot, pod: Pod) {
  const own = services.filter(
    (each) => !isOneOff(pod) && composeServiceOf(each) === composeServiceOf(pod) && each.spec?.type !== "ClusterIP",
  );
  const ports = [
    ...(pod.spec.containers[0]!.ports ?? []),
    ...own.flatMap(({ spec }) =>
      (spec?.ports ?? []).map(({ port, nodePort, targetPort, protocol }) => ({
        hostIP: undefined,
        hostPort: spec.type === "NodePort" ? nodePort : port,
        containerPort: targetPort,
        protocol,
      })),
    ),
  ];
  return ports.map(({ hostIP = "0.0.0.0", hostPort, containerPort, protocol = "TCP" }) => ({
    URL: hostIP,
    TargetPort: containerPort,
    PublishedPort: hostPort,
    Protocol: protocol.toLowerCase(),
  }));
}
