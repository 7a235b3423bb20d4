/** `agent deploy`: takes an image to an HTTPS URL in one command. It writes ordinary objects, as `apply` does. */
import { registerAcmeEmail } from "#features/ingress/api/acme-email.ts";
import { type Application, applicationManifestsOf } from "#api/application/index.ts";
import { type ObjectName, resourceReferences } from "#api/client/index.ts";
import { dumpYaml, isReason } from "#api/index.ts";
import type { Problem, ProblemCatalog } from "#api/problems/index.ts";
import { dataPaths, readNodeFile } from "#app/index.ts";
import { executePlan } from "#cli/commands/index.ts";
import { kubeconfigDataDirectory, openSession, type Session, withOptionalTimeout } from "#cli/connection/index.ts";
import {
  type CommandDefinition,
  defineCommand,
  type Io,
  type OptionsOf,
  parseDuration,
  type Report,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { dryRunNote, formatList, formatUserCommand, oneLine } from "#cli/output/index.ts";
import { readClusterState } from "#features/health/cli/cluster-state.ts";
import { formatProblem } from "#features/health/cli/format-problem.ts";
import { readCaDomains } from "#features/ingress/api/read-ca-domains.ts";
import { caDomainsRemedy, isInDomains } from "#features/ingress/api/routing/ca-domains.ts";
import { probeHttpsHost, type HttpsTarget, readIngressCa } from "#features/ingress/cli/https.ts";
import { errorMessage, isLoopbackIp, joinHostPort, shellQuoteIfNeeded } from "#lib/base/index.ts";
import {
  FailedReleaseError,
  findRisks,
  planRelease,
  readApplicationState,
  submitRelease,
} from "#features/releases/api/index.ts";
import {
  describeNewRelease,
  describeReleaseTarget,
  formatRisks,
  formatReleaseChanges,
  readReleaseSource,
  releasePlanOf,
  type WithConsent,
} from "#features/releases/cli/index.ts";
import { type ApplicationFlags, parseSettingsChange, requireValidName } from "./application.ts";
import {
  applyChange,
  declareApplication,
  deployApplicationOf,
  deployedApplicationOf,
  objectOutcomesOf,
  readRollout,
  withPinnedImage,
} from "../api/index.ts";
import { deployHandleOf, planApplicationRollback, showDeployHistory } from "./releases.ts";

const syntax = defineCommand(
  "deploy [name] [argument...]",
  "run an image and expose it over HTTPS",
  "Run or update an image: apply a Deployment, a Service and an Ingress, wait until they work, and print the URL. " +
    "An update keeps the settings that you do not mention.",
)
  .usage("NAME [--image IMAGE] [flags] [-- ARGUMENT...]")
  .option("--image <name>", "image from a registry, or from `agent image load`")
  .option("--pull", "pull the image again, instead of keeping the digest that was deployed")
  .option("-p, --port <number>", "port that the application listens on (default: none)")
  .repeatable("--host <name>", "hostname for HTTP and HTTPS; repeatable (default: NAME.localhost)")
  .option("--internal", "expose the port only to other pods, as for a database")
  .option("--acme-email <address>", "get certificates from Let's Encrypt for all of the cluster's hosts")
  .repeatable("-e, --env <name=value>", "environment variable; repeatable")
  .repeatable("--env-file <file>", "file with NAME=VALUE lines; repeatable")
  .repeatable(
    "-v, --volume <path[:size[:class]]>",
    "directory to keep on a persistent volume; repeatable (default size: 1Gi)",
  )
  .option("--replicas <number>", "number of pods (default: 1)")
  .option("-m, --memory <size>", "memory for each pod, such as 512Mi")
  .repeatable(
    "--unset <setting>",
    "remove env=NAME, host=NAME, volume=PATH, args, port, memory or replicas; repeatable",
  )
  .option("--timeout <duration>", "how long to wait before giving up (default: 5m)")
  .option("--no-wait", "do not wait for the pods to run; --history shows the outcome")
  .option("--history", "list the application's releases")
  .option("--rollback [release]", "restore a release (default: the previous one that succeeded)")
  .option("--keep-env", "with --rollback, keep the current environment variables")
  .option("-y, --yes", "do not ask before sharing or detaching data, opening a route, or reverting a variable")
  .choice(
    "--dry-run [mode]",
    "none, client or server: change nothing; with -o, print the objects",
    ["none", "client", "server"],
    "client",
  )
  .outputs("yaml", "json")
  .connected()
  .examples(
    "agent deploy shop --image shop:1 --port 8080",
    "agent deploy shop --image shop:2 --port 8080 --host shop.example.com --acme-email me@example.com",
    "agent deploy db --image postgres:18 --port 5432 --internal -v /var/lib/postgresql:5Gi --env-file db.env",
    "agent deploy shop --image shop:1 --port 8080 --dry-run -o yaml > shop.yaml",
    "agent deploy shop -e LOG_LEVEL=debug --unset memory",
    "agent deploy shop --rollback",
  );

type Options = OptionsOf<typeof syntax, keyof ApplicationFlags>;

export const deployCommand = (catalog: ProblemCatalog): CommandDefinition =>
  syntax.runs("destructive", (io, ...input) => deploy(io, catalog, ...input));

interface Run {
  readonly io: Io;
  readonly session: Session;
  readonly catalog: ProblemCatalog;
  readonly application: Application;
  readonly options: Options;
  readonly name: ObjectName;
}

async function deploy(
  io: Io,
  catalog: ProblemCatalog,
  name: string | undefined,
  args: readonly string[],
  options: Options,
): Promise<number> {
  const timeoutMs = parseDuration(options.timeout ?? "5m");
  const { dryRun = "none", output, history, rollback } = options;
  if (history || rollback !== undefined) {
    const { image, port, host, env, envFile, volume, replicas, memory, internal, acmeEmail, pull, unset } = options;
    const others = [args, image, port, host, env, envFile, volume, replicas, memory, internal, acmeEmail, pull, unset];
    if (name === undefined || (history && rollback) || options.wait === false || others.flat().some(Boolean))
      throw new UsageError("--history and --rollback take only the application's name: agent deploy shop --rollback");
    if (history) return showDeployHistory(io, name, options);
    return executePlan(io, { ...options, dryRun: dryRun !== "none" }, (own) =>
      planApplicationRollback(own, name, { ...options, timeoutMs }),
    );
  }
  requireValidName(name);
  if (options.keepEnv) throw new UsageError("--keep-env needs --rollback; an update always keeps the variables");
  if (options.acmeEmail !== undefined && options.host.length === 0) {
    throw new UsageError("--acme-email needs --host with a public DNS name that points to this cluster");
  }
  const change = parseSettingsChange(args, options);
  if (output !== undefined) {
    if (dryRun !== "client") throw new UsageError(`-o prints the objects and changes nothing; add --dry-run`);
    const manifests = applicationManifestsOf(applyChange(name, change));
    io.out(output === "json" ? formatList(manifests, "json") : manifests.map((each) => dumpYaml(each)).join("---\n"));
    return 0;
  }
  const session = await openSession(io, options);
  const applicationOf = (own: Partial<Io> = {}) =>
    deployApplicationOf(deployHandleOf({ ...io, ...own }, session, name));
  const [state, checkout] = await Promise.all([
    readApplicationState(applicationOf()),
    readReleaseSource(process.cwd()),
  ]);
  const application = applyChange(name, change, deployedApplicationOf(state));
  const run = { io, catalog, session, application, options, name: { namespace: session.namespace, name } };
  io.error(`Deploying ${describeReleaseTarget(name, session)}\n`);
  const declaration = await declareApplication(applicationOf(), state, { change });
  const preview = async (): Promise<Report> => {
    const plan = await planRelease(applicationOf(), state, declaration);
    const objects = objectOutcomesOf(plan).map((words) => `${words.join(" ")}${dryRunNote(dryRun)}\n`);
    return { text: `${objects.join("")}\n${formatReleaseChanges(plan.changes)}${formatRisks(plan.risks)}`, data: {} };
  };
  const waits = options.wait !== false;
  const apply = async (withConsent: WithConsent): Promise<number> => {
    const source = await withProgress(io, `pulling ${application.image}`, ({ error }) =>
      withPinnedImage(applicationOf({ error }), application, { ...checkout, change }),
    );
    if (options.acmeEmail !== undefined) io.out(await registerAcmeEmail(run.session.client, options.acmeEmail));
    try {
      const number = await withConsent((consent) =>
        withProgress(io, `starting ${name}`, ({ out, error }) =>
          submitRelease(applicationOf({ out, error }), { action: "Deploy", source }, { ...consent, waits, timeoutMs }),
        ),
      );
      if (number) io.error(`${describeNewRelease(number, waits, `agent deploy ${name} --history`)}\n`);
    } catch (error) {
      if (!(error instanceof FailedReleaseError && error.status.phase === "Failed" && error.status.hasStarted))
        throw error;
      io.error(await explainFailure(run, error));
      return 1;
    }
    io.out(waits ? await describeSuccess(run) : `\nNext:\n  ${commandOf(run, `rollout status deploy/${name}`)}\n`);
    return 0;
  };
  const isDry = dryRun !== "none";
  const command = { risks: findRisks(state, declaration), describe: isDry ? preview : undefined, apply };
  return executePlan(io, { yes: options.yes, dryRun: isDry }, () => releasePlanOf(io, options, command));
}

/**
 * Returns the Ingress's problems, such as a host owned by another namespace. Certificate failures are not checked,
 * because the application works regardless.
 */
async function ingressProblems({ io, catalog, session, name }: Run): Promise<readonly Problem[]> {
  const { state } = await readClusterState(session.client, catalog, {
    keys: ["ingresses", "routeReports"],
    signal: io.signal,
  });
  const problems = catalog.find(state, { nowMs: Date.now() });
  return problems.filter(({ object }) => object.namespace === name.namespace && object.name === name.name);
}

const logLinesMax = 15;
const explainedByLogs = ["PodCrashing", "PodExiting", "ContainerKilledByProbe"];

async function explainFailure(run: Run, error: Error): Promise<string> {
  const { name } = run.application;
  const rollout = await readRollout(deployHandleOf(run.io, run.session, name), run.catalog);
  const problems = rollout.problems.length > 0 ? rollout.problems : await ingressProblems(run);
  const { replicas = 0, updatedReplicas = 0, readyReplicas = 0 } = rollout.deployment.status ?? {};
  const crashed = problems.find(({ code }) => explainedByLogs.includes(code))?.pods?.names[0];
  const lines = crashed === undefined ? [] : await lastLogLines(run, crashed);
  const meanwhile =
    Math.min(readyReplicas, replicas - updatedReplicas) > 0 ? " The previous version is still serving." : "";
  return [
    ...problems.map((problem) => formatProblem(run.catalog, problem, Date.now())),
    ...(lines.length > 0 ? [`Its last output:\n${lines.map((line) => `  ${oneLine(line)}\n`).join("")}`] : []),
    problems.length === 0
      ? `error: ${oneLine(error.message)}\n`
      : `error: ${name} does not work yet.${meanwhile} Fix the cause, then run this command again.\n`,
  ]
    .map((part) => `\n${part}`)
    .join("");
}

async function lastLogLines({ session }: Run, pod: string): Promise<readonly string[]> {
  const path = `/api/v1/namespaces/${session.namespace}/pods/${pod}/log?tailLines=${logLinesMax}&limitBytes=4096`;
  const text = await session.client.raw(path).then(
    (response) => response.text(),
    () => "", // the problem already shows the command that reads the log
  );
  return text.split("\n").filter((line) => line !== "");
}

async function describeSuccess(run: Run): Promise<string> {
  const readyPods = (await run.session.client.get(resourceReferences.deployments, run.name)).status?.readyReplicas ?? 0;
  const { name, port, hosts } = run.application;
  const [host] = hosts;
  const inside = port === undefined ? "" : ` Other pods reach it at ${name}:${port}.`;
  const kinds = ["deploy", ...(port === undefined ? [] : ["svc"]), ...(host === undefined ? [] : ["ingress"])];
  return (
    `\n${name} runs in ${readyPods === 1 ? "1 pod" : `${readyPods} pods`}.${inside}\n` +
    `  Its log:    ${commandOf(run, `logs -f deploy/${name}`)}\n` +
    `  To update:  ${commandOf(run, `deploy ${name} --image IMAGE`)}\n` +
    `  To remove:  ${commandOf(run, `delete ${kinds.join(",")} ${name}`)}\n` +
    (host === undefined ? "" : await describeAddress(run, host))
  );
}

async function describeAddress(run: Run, host: string): Promise<string> {
  const { io, session, options } = run;
  const node = kubeconfigDataDirectory(session.kubeconfig);
  const port = (node === undefined ? undefined : readNodeFile(dataPaths(node).node)?.httpsPort) ?? 443;
  // Every node serves all Ingresses, so the API server's address also reaches a proxy.
  const address = new URL(session.upstream?.current ?? session.server).hostname.replace(/^\[(.*)\]$/, "$1");
  const url = new URL(`https://${host}:${port}/`).href;
  // Elsewhere, a firewall may block the port although the application works for its users.
  const mustAnswer = node !== undefined;
  const isLocalName = host.endsWith(".localhost");
  const addHostHint = "For a name that other machines can use, add --host NAME.";
  if (isLocalName && node === undefined && !isLoopbackIp(address))
    return `\n${url} answers only on the nodes themselves.\n${addHostHint}\n`;
  const waitMs = options.acmeEmail === undefined ? (mustAnswer ? 30_000 : 10_000) : 60_000;
  // Tenants may not read the IngressClass.
  const domains = await readCaDomains(session.client).catch(() => undefined);
  const isSignedByCa = domains === undefined || isInDomains(host, domains);
  const answer = await withProgress(io, `checking ${url}`, () =>
    awaitAnswer(run, { address, port, host }, { waitMs, isSignedByCa }),
  );
  if (mustAnswer && !answer.hasAnswered) {
    throw new UsageError(
      `${run.application.name} runs, but ${url} ${answer.text}. Another program or pod may have taken port ${port} ` +
        `from kubun's Ingress; "${commandOf(run, "check")}" shows the cause.`,
    );
  }
  const resolves = isLocalName && isLoopbackIp(address);
  const resolve = resolves
    ? ""
    : ` --resolve ${shellQuoteIfNeeded(`${host}:${port}:${joinHostPort(address, 0).slice(0, -2)}`)}`;
  const naming = isLocalName
    ? addHostHint
    : `Point the DNS record for ${host} to an address from "${commandOf(run, "get ingress")}".`;
  if (answer.isPublic) return `\n${url} ${answer.text}.\n${naming}\n\nNext:\n  curl${resolve} ${url}\n`;
  const trusting =
    options.acmeEmail === undefined
      ? "For a Let's Encrypt certificate, add --host and --acme-email."
      : `Let's Encrypt has not issued a certificate yet; "${commandOf(run, "status")}" shows why.`;
  if (!isSignedByCa) {
    return (
      `\n${url} ${answer.text}.\n${naming}\nNo client trusts its certificate yet.\n${trusting}\n` +
      `To use the cluster's CA instead, ${caDomainsRemedy}.\n\nNext:\n  curl --insecure${resolve} ${url}\n`
    );
  }
  return (
    `\n${url} ${answer.text}.\n${naming}\n` +
    `The cluster signs the certificate, so clients must trust the cluster.\n${trusting}\n\n` +
    `Next:\n  ${commandOf(run, "certs ingress-ca")} > kubun-ca.crt\n  curl --cacert kubun-ca.crt${resolve} ${url}\n`
  );
}

/**
 * Polls the URL. The proxy starts only when the first Ingress is created, and must then obtain a certificate and the
 * endpoints.
 */
async function awaitAnswer(
  { io, session, options }: Run,
  target: HttpsTarget,
  { waitMs, isSignedByCa }: { readonly waitMs: number; readonly isSignedByCa: boolean },
) {
  const signal = withOptionalTimeout(io.signal, waitMs);
  let text = "does not answer here yet";
  let hasAnswered = false;
  for (; !signal.aborted; await Bun.sleep(200)) {
    try {
      const publicStatus = await probeHttpsHost(target, signal).catch(() => undefined);
      const status =
        publicStatus ??
        (await probeHttpsHost(
          { ...target, ca: await readIngressCa(session.client), rejectUnauthorized: isSignedByCa },
          signal,
        ));
      const isPublic = publicStatus !== undefined;
      text = `answers with status ${status}`;
      hasAnswered = true;
      if (status !== 503 && (isPublic || options.acmeEmail === undefined)) return { text, isPublic, hasAnswered };
    } catch (error) {
      if (isReason(error, "Forbidden")) return { text: "is its address", isPublic: false, hasAnswered: true };
      if (!signal.aborted) text = `does not answer here yet (${errorMessage(error)})`;
    }
  }
  return { text, isPublic: false, hasAnswered };
}

/** Returns `agent WORDS`, for the same cluster and namespace. */
function commandOf({ options: { kubeconfig, context, namespace } }: Run, words: string): string {
  const flags = Object.entries({ "--kubeconfig": kubeconfig, "--context": context, "-n": namespace });
  const given = flags.flatMap(([flag, value]) => (value === undefined ? [] : [flag, shellQuoteIfNeeded(value)]));
  return formatUserCommand(["agent", words, ...given].join(" "));
}
