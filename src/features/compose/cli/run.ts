import { joinNetworkAnnotation, sharedNetworkAnnotation } from "#api/kubun/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { aliasesAnnotation, type Draft } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { executePlan } from "#cli/commands/index.ts";
import { podStreamPath, runRemoteCommand } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, parseEnvVariable, UsageError, withProgress } from "#cli/index.ts";
import { raceTimeout } from "#lib/base/index.ts";
import { deleteObject } from "#features/releases/api/index.ts";
import {
  composeLabels,
  type ComposeService,
  type ConvertedProject,
  parseCommand,
  pinProjectImages,
  podContainerState,
  ProjectObserver,
  serviceTemplateOf,
  withDependencies,
} from "../api/index.ts";
import { riskFlag, processFlags, projectFlags } from "./flags.ts";
import { planProjectDeployment, type PrepareOptions, type ProjectDeployment } from "./prepare.ts";
import { connectToProject, orphanPolicyOf, type ProjectConnection, readDeployableProject } from "./project.ts";
import { usesTerminal } from "./terminal.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("run <service> [command...]", "run a one-off command in a new container")
  .inherits(projectFlags)
  .connected()
  .with(processFlags)
  .option("--rm", "remove the container when it exits")
  .option("-d, --detach", "run in the background and print the pod name")
  .option("--entrypoint <command>", "override the entrypoint")
  .option("--no-deps", "do not start dependencies")
  .option("--build", "build images even if the cluster has them")
  .option("-q, --quiet", "do not print the steps")
  .option("--quiet-build", "do not print the builder's progress")
  .option("--quiet-pull", "do not print the progress of pulls")
  .choice("--pull <policy>", "always: pull newer images first", ["always", "missing", "never"])
  .with(riskFlag)
  .option("--remove-orphans", "remove the services that the files do not define")
  .with(
    unsupportedFlags({
      "-p, --publish <port> | -P, --service-ports": 'use "agent port-forward" with the pod',
      "-v, --volume <mount> | -l, --label <label> | --cap-add <name> | --cap-drop <name> | --env-from-file <file>":
        "set it on a service with a profile, and run that service",
      "--name <name> | --use-aliases": 'use "agent compose up" for a container that others reach by name',
    }),
  )
  .examples("agent compose run --rm web php artisan migrate");

type Options = OptionsOf<typeof syntax, keyof PrepareOptions>;

export const composeRunCommand = syntax.runs("destructive", composeRun);

async function composeRun(io: Io, name: string, args: readonly string[], options: Options): Promise<number> {
  if (options.rm && options.detach)
    throw new UsageError('use --rm or --detach, not both; "agent compose down" removes exited containers');
  const flags = options.quiet ? ({ ...options, progress: "quiet" } as const) : options;
  const { connection, loaded, survey } = await readDeployableProject(io, flags, [name]);
  const { project } = loaded;
  const services = { ...project.services, [name]: withFlags(project.services[name]!, args, options) };
  const needed = options.deps ? withDependencies(project, [name]) : [name];
  const changed = { ...loaded, project: { ...project, services } };
  const dependencies = needed.filter((each) => each !== name);
  // Docker would update the dependencies, but a one-off command must not undo a rollback.
  const isRolledBack = survey.state.history.at(-1)?.release.rollbackTo !== undefined;
  const intent = {
    services: dependencies,
    unchanged: isRolledBack ? dependencies : [],
    prepared: [name],
    orphans: orphanPolicyOf(loaded, options),
  } as const;
  const finish: ProjectDeployment["finish"] = async (prepared, deploy) => {
    const { images } = await connection.perform(`pulling ${name}`, (own) => pinProjectImages(own, prepared, [name]));
    const conversion = prepared.retarget({ images });
    await deploy(conversion);
    const pod = await connection.handle.client.create(resourceReferences.pods, oneOffPod(conversion, name, options));
    if (options.detach) return io.out(`${pod.metadata.name}\n`);
    try {
      return await converse(io, connection, pod);
    } finally {
      // Ctrl-C aborts the first session's requests, so clean up with a new session.
      const persistent = { ...io, signal: new AbortController().signal };
      if (options.rm || io.signal.aborted)
        await deleteObject((await connectToProject(persistent, options, project.name)).handle, { ...pod, kind: "Pod" });
    }
  };
  return executePlan(io, options, (own) =>
    planProjectDeployment(own, { ...options, connection, survey, loaded: changed, intent, waits: false, finish }),
  );
}

function withFlags(
  service: ComposeService,
  args: readonly string[],
  { user, workdir, entrypoint, env }: Options,
): ComposeService {
  return {
    ...service,
    ...(user !== undefined && { user }),
    ...(workdir !== undefined && { working_dir: workdir }),
    ...(entrypoint !== undefined && { entrypoint: parseCommand(entrypoint), command: null }),
    ...(args.length > 0 && { command: args }),
    environment: { ...service.environment, ...Object.fromEntries(env.map(parseEnvVariable)) },
    healthcheck: { disable: true },
  };
}

/** The pod has the service's volumes and networks, but not its ports or its name. */
function oneOffPod({ services, namespace }: ConvertedProject, name: string, options: Options): Draft<Pod> {
  const { metadata, spec } = serviceTemplateOf(services.get(name)!.workload);
  const { [composeLabels.service]: label, ...labels } = metadata!.labels!;
  // The service's names must lead to the service, as in `run db psql -h db`.
  const { [aliasesAnnotation]: _aliases, [sharedNetworkAnnotation]: _network, ...annotations } = metadata!.annotations!;
  const { ports: _, readinessProbe: __, lifecycle, ...container } = spec!.containers[0]!;
  const streams = options.detach ? {} : { stdin: true, stdinOnce: true, tty: usesTerminal(options) };
  const own = {
    ...container,
    ...streams,
    lifecycle: { stopSignal: lifecycle?.stopSignal },
  };
  return {
    metadata: {
      ...metadata,
      annotations,
      namespace,
      generateName: `${label}-run-`,
      labels: { ...labels, [composeLabels.oneOff]: label! },
    },
    spec: {
      ...spec,
      hostname: undefined,
      affinity: (spec!.affinity?.nodeAffinity ?? annotations[joinNetworkAnnotation]) ? spec!.affinity : undefined,
      restartPolicy: "Never",
      containers: [own],
    },
  };
}

const statusLagMsMax = 10_000;

/**
 * Attaches and returns the exit code. A client can attach only after the container has started, so the output is read
 * from the log, which includes the earliest lines.
 */
async function converse(io: Io, { session, handle }: ProjectConnection, created: Pod): Promise<number> {
  const observer = new ProjectObserver(handle);
  const reach = (isThere: (type: string) => boolean) =>
    observer.until((snapshot) => {
      const pod = snapshot.pods.find(({ metadata }) => metadata.uid === created.metadata.uid);
      const state = pod
        ? podContainerState(snapshot, pod)
        : ({ type: "failed", detail: "its pod was deleted" } as const);
      if (state.type === "failed") throw new UsageError(`the container failed to start: ${state.detail}`);
      if (state.type === "unknown") throw new UsageError(`the container's state is unknown, because ${state.detail}`);
      return isThere(state.type) ? state : undefined;
    });
  const first = await withProgress(io, "starting", () => reach((type) => type !== "created"));
  const { name: container, tty = false } = created.spec.containers[0]!;
  const print = async (query: string, to: "stdout" | "stderr") => {
    const response = await handle.client.raw(
      `/api/v1/namespaces/${handle.namespace}/pods/${created.metadata.name}/log?${query}`,
    );
    for await (const chunk of response.body ?? []) await io.write(chunk, to);
  };
  const attach = async (output: Io) => {
    if (first.type === "exited") return;
    const path = podStreamPath(created, "attach", { container, stdin: true, tty });
    // The container may exit at any moment, in which case its status provides the result.
    await runRemoteCommand(output, session, path, { input: Bun.stdin.stream(), tty }).catch(async (error: unknown) => {
      if (
        !(await raceTimeout(handle.clock, statusLagMsMax, { result: reach((type) => type === "exited"), late: false }))
      )
        throw error;
    });
  };
  if (tty) {
    await print("", "stdout");
    await attach({ ...io, error: () => undefined });
  } else {
    const silent = { ...io, write: async () => undefined, error: () => undefined };
    await Promise.all([
      print("follow=true&stream=Stdout", "stdout"),
      print("follow=true&stream=Stderr", "stderr"),
      attach(silent),
    ]);
  }
  const last = await reach((type) => type === "exited");
  return "exitCode" in last ? last.exitCode : 0;
}
