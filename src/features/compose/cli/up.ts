import { registerAcmeEmail } from "#features/ingress/api/acme-email.ts";
import { executePlan } from "#cli/commands/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import { caDomainsRemedy, isInDomains, privateDomains } from "#features/ingress/api/routing/ca-domains.ts";
import { describeNewRelease } from "#features/releases/cli/index.ts";
import {
  type ConvertedProject,
  podContainerState,
  type ProjectSnapshot,
  servicePodsOf,
  stop,
  withDependencies,
  workloadsOf,
} from "../api/index.ts";
import { riskFlag, projectFlags, timeoutFlag, timeoutSecondsOf } from "./flags.ts";
import { ProjectLogs } from "./follow-logs.ts";
import { describePublishedPorts } from "./port-notes.ts";
import { planProjectDeployment, type PrepareOptions, type ProjectDeployment } from "./prepare.ts";
import {
  connectToProject,
  describeTarget,
  orphanPolicyOf,
  type ProjectConnection,
  readDeployableProject,
} from "./project.ts";
import { parseScales, withScales } from "./scales.ts";
import { unsupportedFlags } from "./unsupported.ts";
import { waitFlags, waitTimeoutMsOf } from "./wait.ts";

const syntax = defineCommand("up [service...]", "start or update the services, and show their logs")
  .inherits(projectFlags)
  .connected()
  .option("-d, --detach", "return once the services have started")
  .with(waitFlags)
  .option("--dry-run", "only show what would change and restart")
  .outputs("json", "yaml")
  .option("--build", "build images even if the cluster has them")
  .option("--no-build", "do not build images")
  .choice("--pull <policy>", "always: pull newer images first", ["always", "missing", "never"])
  .option("--force-recreate", "replace the pods even if nothing changed")
  .option("--always-recreate-deps", "also replace the pods of dependencies")
  .option("--no-recreate", "start the services that already exist, but do not update them")
  .option("-V, --renew-anon-volumes", "replace the pods, and give them new anonymous volumes")
  .with(timeoutFlag)
  .option("--no-deps", "do not start dependencies")
  .repeatable("--scale <service=number>", "number of pods for a service; repeatable")
  .option("--abort-on-container-exit", "stop all services when any container exits")
  .option("--exit-code-from <service>", "stop all services when this one exits, and return its exit code")
  .option("--acme-email <address>", "get certificates from Let's Encrypt for all of the cluster's hosts")
  .with(riskFlag)
  .option("--remove-orphans", "remove the services that the files do not define")
  .option("--quiet-build", "do not print the builder's progress")
  .option("--quiet-pull", "do not print the progress of pulls")
  .option("--no-log-prefix", "do not print container names")
  .option("--no-color", "do not use colors")
  .option("--timestamps", "show timestamps")
  .with(
    unsupportedFlags({
      "-w, --watch": 'run "agent compose up -d --build" after a change, or bind-mount the source directory',
      "--no-start": 'use "agent compose convert" to see the objects',
      "--attach <service> | --no-attach <service> | --attach-dependencies":
        'pass -d, and then run "agent compose logs -f" with the services',
      "--abort-on-container-failure": "use --abort-on-container-exit or --exit-code-from",
      "--menu": "omit it",
    }),
  )
  .examples("agent compose up", "agent compose up --wait", "agent compose -f compose.yaml -f prod.yaml up -d web");

type Options = OptionsOf<typeof syntax, keyof PrepareOptions>;

export const composeUpCommand = syntax.runs("destructive", composeUp);

async function composeUp(io: Io, args: readonly string[], options: Options): Promise<number> {
  const recreates = options.forceRecreate || options.renewAnonVolumes;
  if (!options.recreate && (recreates || options.alwaysRecreateDeps))
    throw new UsageError("--no-recreate cannot be used with --force-recreate, --always-recreate-deps or -V");
  const timeoutSeconds = timeoutSecondsOf(options);
  const timeoutMs = waitTimeoutMsOf(options);
  if (options.output && !options.dryRun) throw new UsageError("-o formats the result of --dry-run; add that flag");
  const scales = parseScales(options.scale);
  const enabled = [...args, ...scales.keys(), ...(options.exitCodeFrom ? [options.exitCodeFrom] : [])];
  const { connection, survey, loaded: read } = await readDeployableProject(io, options, enabled);
  const loaded = withScales(read, scales);
  const { project } = loaded;
  const named = args.length > 0 ? args : Object.keys(project.services);
  const services = options.deps ? withDependencies(project, named) : named;
  const notify = (text: string) => options.progress !== "quiet" && io.error(`${text}\n`);
  notify(`${options.dryRun ? "Comparing with" : "Deploying"} ${describeTarget(connection)}`);
  const recreated = services.filter((name) => (named.includes(name) ? recreates : options.alwaysRecreateDeps));
  const updated = services.filter((name) => options.recreate || scales.has(name));
  const intent = {
    services,
    recreated,
    timeoutSeconds,
    orphans: orphanPolicyOf(loaded, options),
    renewsVolumes: options.renewAnonVolumes,
    unchanged: services.filter((name) => !updated.includes(name)),
  } as const;
  if (options.dryRun && (options.build || options.pull === "always"))
    notify("A dry run builds and pulls nothing. With the current images:");
  const waits = options.wait === true;
  const finish: ProjectDeployment["finish"] = async (conversion, deploy) => {
    const start = async (): Promise<void> => {
      if (options.acmeEmail !== undefined)
        io.error(await registerAcmeEmail(connection.handle.client, options.acmeEmail));
      const number = await deploy(conversion);
      if (number) notify(describeNewRelease(number, waits, "agent compose history"));
      if (services.some((name) => project.services[name]!.ports?.length))
        io.error(await describePublishedPorts(connection.handle, number !== undefined));
      io.error(describeAddresses(conversion, services, options.acmeEmail !== undefined));
    };
    if (options.detach || waits) return start();
    const shown = named.filter((name) => project.services[name]!.attach !== false);
    return attach(io, connection, { start, options, services, shown });
  };
  return executePlan(io, options, (own) =>
    planProjectDeployment(own, { ...options, connection, loaded, survey, intent, waits, timeoutMs, finish }),
  );
}

function describeAddresses({ services }: ConvertedProject, names: readonly string[], hasAcme: boolean): string {
  const lines = names.flatMap((name) => services.get(name)!.urls.map((url) => `${name} is at ${url}\n`));
  if (lines.length === 0) return "";
  const hosts = names.flatMap((name) => services.get(name)!.urls).map((url) => URL.parse(url)?.hostname ?? "");
  const isPrivate = hosts.every((host) => isInDomains(host, privateDomains));
  if (hasAcme && !isPrivate) return `\n${lines.join("")}"agent status" reports any host that gets no certificate.\n`;
  const limit = isPrivate
    ? ""
    : `That CA is not valid for a public domain, but ${caDomainsRemedy}, and then export it again.\nTo set up Let's Encrypt, add --acme-email ADDRESS.\n`;
  return `\n${lines.join("")}Unless you have set up Let's Encrypt or your own certificates, clients must trust: ${formatUserCommand("agent certs ingress-ca")}\n${limit}`;
}

interface Attachment {
  readonly start: () => Promise<void>;
  readonly options: Options;
  readonly services: readonly string[];
  /** Services whose logs are printed. */
  readonly shown: readonly string[];
}

/** Prints logs until all containers have exited. Ctrl-C stops the services, as with Docker Compose. */
async function attach(
  io: Io,
  { handle }: ProjectConnection,
  { start, options, services, shown }: Attachment,
): Promise<number> {
  const query = new URLSearchParams({
    follow: "true",
    sinceSeconds: "1",
    ...(options.timestamps && { timestamps: "true" }),
  });
  const logs = new ProjectLogs(io, handle, {
    services: shown,
    query,
    hasPrefix: options.logPrefix,
    hasColor: options.color && io.screen !== undefined,
  });
  const isAborting = options.abortOnContainerExit === true || options.exitCodeFrom !== undefined;
  let hasStarted = false;
  const exitCodeOf = (snapshot: ProjectSnapshot): number | undefined => {
    const codesOf = (service: string) =>
      service !== options.exitCodeFrom && workloadsOf(snapshot, [service])[0]?.kind === "CronJob"
        ? [undefined]
        : servicePodsOf(snapshot, service)
            .map((pod) => podContainerState(snapshot, pod))
            .map((state) => (state.type === "exited" ? state.exitCode : undefined));
    const codes = (options.exitCodeFrom ? [options.exitCodeFrom] : services).flatMap(codesOf);
    if (!hasStarted) return undefined;
    return isAborting ? codes.find((code) => code !== undefined) : codes.includes(undefined) ? undefined : 0;
  };
  // Ctrl-C aborts the first session's requests, so this uses a new session.
  const stopAll = async () => {
    const persistent = { ...io, signal: new AbortController().signal };
    await stop((await connectToProject(persistent, options, handle.project)).handle, services, {
      timeoutSeconds: timeoutSecondsOf(options),
    });
  };
  try {
    const [code] = await Promise.all([
      logs.follow(exitCodeOf),
      start().then(() => {
        hasStarted = true;
      }),
    ]);
    if (isAborting) await stopAll();
    await logs.drained();
    return code;
  } catch (error) {
    if (!io.signal.aborted) throw error;
    io.error("\nStopping the services. Press Ctrl-C again to leave them as they are.\n");
    await stopAll();
    if (!hasStarted) io.error("The release may be partly applied. To complete it, run this command again.\n");
    return 0;
  }
}
