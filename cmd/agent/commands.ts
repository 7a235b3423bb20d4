/** Lists all commands in the order of `agent --help`. A command that needs feature code receives it as an argument. */
import type { Pod } from "#api/types/core.v1.ts";
import type { AgentCommand } from "#cli/program/command.ts";
import { createRootCommand } from "#cli/program/root.ts";
import { type CommandEntry, defineCommand } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { alertCommands } from "#features/alerts/cli/index.ts";
import { planScale } from "#features/autoscaler/cli/index.ts";
import { backupCommands, volumeBackupCommands } from "#features/backup/cli/index.ts";
import { composeCommands } from "#features/compose/cli/index.ts";
import { deployCommands } from "#features/deploy/cli/index.ts";
import {
  findStartFailure,
  healthCommands,
  passesPreflightChecks,
  readStatusLine,
  statusCommands,
} from "#features/health/cli/index.ts";
import { ingressCertsCommands } from "#features/ingress/cli/index.ts";
import { localCommands } from "#features/local/cli/index.ts";
import { registryImageCommands } from "#features/registry/cli/index.ts";
import { rotationCommands } from "#features/rotation/cli/index.ts";
import {
  undeleteCommands,
  volumeListCommands,
  volumeRecoveryCommands,
  volumeTransferCommands,
} from "#features/volumes/cli/index.ts";
import { loadControlPlane, loadProblemCatalog, loadSimulation, nodeComposition } from "./composition.ts";

/** Loads the commands that the command line `words` needs, or all commands if it is absent. */
export async function createProgram(io: Io, words?: readonly string[]): Promise<AgentCommand> {
  const description = "Kubernetes in one binary: a node, its control plane, and a small kubectl.";
  const groups = [
    { heading: "Everyday commands:", commands: everydayCommands },
    { heading: "This node:", commands: nodeCommands },
    { heading: "The cluster:", commands: clusterCommands },
    { heading: "Objects:", commands: objectCommands },
    { heading: "Editing:", commands: changeCommands },
    { heading: "Troubleshooting:", commands: inspectionCommands },
    { heading: "Other:", commands: otherCommands },
  ];
  return createRootCommand(io, { name: "agent", description, groups }, words);
}

const explainStartFailure = async (pod: Pod) => findStartFailure(await loadProblemCatalog(), pod);
const readStatus = async (io: Io, dataDir: string) => readStatusLine(io, await loadProblemCatalog(), dataDir);

const everydayCommands: readonly CommandEntry[] = [
  { name: "up", load: async () => (await import("#cli/commands/node/up.ts")).upCommand(nodeComposition) },
  { name: "join", load: async () => (await import("#cli/commands/node/join.ts")).joinCommand(nodeComposition) },
  ...composeCommands,
  ...deployCommands(loadProblemCatalog),
  ...statusCommands(loadProblemCatalog),
  { name: "apply", load: async () => (await import("#cli/commands/objects/apply.ts")).applyCommand },
  { name: "get", load: async () => (await import("#cli/commands/objects/get.ts")).getCommand },
  { name: "logs", load: async () => (await import("#features/monitoring/cli/logs.ts")).logsCommand },
  { name: "exec", load: async () => (await import("#cli/commands/inspection/exec.ts")).execCommand },
  { name: "dashboard", load: async () => (await import("#cli/commands/inspection/dashboard.ts")).dashboardCommand },
];

const nodeCommands: readonly CommandEntry[] = [
  {
    name: "install",
    load: async () =>
      (await import("#cli/commands/node/install.ts")).installCommand(nodeComposition, passesPreflightChecks),
  },
  ...localCommands,
  { name: "leave", load: async () => (await import("#cli/commands/node/leave.ts")).leaveCommand(nodeComposition) },
  { name: "kubeconfig", load: async () => (await import("#cli/commands/node/kubeconfig.ts")).kubeconfigCommand },
  defineCommand("image", "manage the embedded runtime's images").subcommands([
    ...registryImageCommands,
    { name: "import", load: async () => (await import("#cli/commands/node/image/import.ts")).imageImportCommand },
    {
      name: "build-self",
      load: async () => (await import("#cli/commands/node/image/build-self.ts")).imageBuildSelfCommand,
    },
  ]),
  { name: "stop", load: async () => (await import("#cli/commands/node/stop.ts")).stopCommand },
  { name: "reset", load: async () => (await import("#cli/commands/node/reset.ts")).resetCommand(nodeComposition) },
  {
    name: "uninstall",
    load: async () => (await import("#cli/commands/node/uninstall.ts")).uninstallCommand(nodeComposition),
  },
  { name: "envtest", load: async () => (await import("#cli/commands/node/envtest.ts")).envtestCommand },
];

const clusterCommands: readonly CommandEntry[] = [
  { name: "user", load: async () => (await import("#cli/commands/cluster/user/index.ts")).userCommand },
  { name: "token", load: async () => (await import("#cli/commands/cluster/token/index.ts")).tokenCommand },
  { name: "member", load: async () => (await import("#cli/commands/cluster/member/index.ts")).memberCommand },
  defineCommand("certs", "show and renew certificates").subcommands([
    { name: "show", load: async () => (await import("#cli/commands/cluster/certs/show.ts")).certsShowCommand },
    { name: "api-ca", load: async () => (await import("#cli/commands/cluster/certs/api-ca.ts")).certsApiCaCommand },
    ...ingressCertsCommands,
    { name: "rotate", load: async () => (await import("#cli/commands/cluster/certs/rotate.ts")).certsRotateCommand },
  ]),
  {
    name: "encryption",
    load: async () => (await import("#cli/commands/cluster/encryption/index.ts")).encryptionCommand,
  },
  ...rotationCommands,
  defineCommand("volume", "list, move and restore volumes, and set backup rules").subcommands([
    ...volumeListCommands,
    ...volumeBackupCommands,
    { name: "move", load: async () => (await import("#cli/commands/cluster/volume/move.ts")).volumeMoveCommand },
    ...volumeTransferCommands,
    ...volumeRecoveryCommands,
  ]),
  ...backupCommands(nodeComposition),
  ...alertCommands,
  { name: "snapshot", load: async () => (await import("#cli/commands/cluster/snapshot/index.ts")).snapshotCommand },
  { name: "recover", load: async () => (await import("#cli/commands/cluster/recover.ts")).recoverCommand },
  { name: "upgrade", load: async () => (await import("#cli/commands/cluster/upgrade.ts")).upgradeCommand },
];

const objectCommands: readonly CommandEntry[] = [
  { name: "create", load: async () => (await import("#cli/commands/objects/create/index.ts")).createCommand },
  { name: "run", load: async () => (await import("#cli/commands/objects/run.ts")).runCommand(explainStartFailure) },
  { name: "expose", load: async () => (await import("#cli/commands/objects/expose.ts")).exposeCommand },
  { name: "describe", load: async () => (await import("#cli/commands/objects/describe.ts")).describeCommand },
  { name: "delete", load: async () => (await import("#cli/commands/objects/delete.ts")).deleteCommand },
  ...undeleteCommands,
  { name: "scale", load: async () => (await import("#cli/commands/objects/scale.ts")).scaleCommand },
  { name: "autoscale", load: async () => (await import("#cli/commands/objects/autoscale.ts")).autoscaleCommand },
  { name: "rollout", load: async () => (await import("#cli/commands/objects/rollout/index.ts")).rolloutCommand },
  { name: "wait", load: async () => (await import("#cli/commands/objects/wait.ts")).waitCommand },
];

const changeCommands: readonly CommandEntry[] = [
  { name: "diff", load: async () => (await import("#cli/commands/changes/diff.ts")).diffCommand },
  { name: "edit", load: async () => (await import("#cli/commands/changes/edit.ts")).editCommand },
  { name: "replace", load: async () => (await import("#cli/commands/objects/replace.ts")).replaceCommand },
  { name: "patch", load: async () => (await import("#cli/commands/changes/patch.ts")).patchCommand },
  { name: "set", load: async () => (await import("#cli/commands/changes/set/index.ts")).setCommand },
  { name: "label", load: async () => (await import("#cli/commands/changes/label.ts")).labelCommand },
  { name: "annotate", load: async () => (await import("#cli/commands/changes/annotate.ts")).annotateCommand },
  { name: "taint", load: async () => (await import("#cli/commands/changes/taint.ts")).taintCommand },
  { name: "cordon", load: async () => (await import("#cli/commands/changes/cordon.ts")).cordonCommand },
  { name: "uncordon", load: async () => (await import("#cli/commands/changes/uncordon.ts")).uncordonCommand },
  { name: "drain", load: async () => (await import("#cli/commands/changes/drain.ts")).drainCommand },
  { name: "certificate", load: async () => (await import("#cli/commands/changes/certificate.ts")).certificateCommand },
];

const inspectionCommands: readonly CommandEntry[] = [
  ...healthCommands(loadProblemCatalog),
  { name: "attach", load: async () => (await import("#cli/commands/inspection/attach.ts")).attachCommand },
  { name: "events", load: async () => (await import("#cli/commands/inspection/events.ts")).eventsCommand },
  { name: "top", load: async () => (await import("#features/monitoring/cli/top.ts")).topCommand },
  {
    name: "debug",
    load: async () => (await import("#cli/commands/inspection/debug.ts")).debugCommand(explainStartFailure),
  },
  { name: "cp", load: async () => (await import("#cli/commands/inspection/cp.ts")).cpCommand },
  {
    name: "port-forward",
    load: async () => (await import("#cli/commands/inspection/port-forward.ts")).portForwardCommand,
  },
  { name: "proxy", load: async () => (await import("#cli/commands/inspection/proxy.ts")).proxyCommand },
  {
    name: "cluster-info",
    load: async () => (await import("#cli/commands/inspection/cluster-info.ts")).clusterInfoCommand,
  },
  { name: "explain", load: async () => (await import("#cli/commands/inspection/explain.ts")).explainCommand },
  {
    name: "api-resources",
    load: async () => (await import("#cli/commands/inspection/api-resources.ts")).apiResourcesCommand,
  },
  {
    name: "api-versions",
    load: async () => (await import("#cli/commands/inspection/api-versions.ts")).apiVersionsCommand,
  },
  { name: "auth", load: async () => (await import("#cli/commands/inspection/auth/index.ts")).authCommand },
  { name: "history", load: async () => (await import("#cli/commands/inspection/history/index.ts")).historyCommand },
  { name: "plan", load: async () => (await import("#cli/commands/inspection/plan.ts")).planCommand(planScale) },
];

const otherCommands: readonly CommandEntry[] = [
  { name: "config", load: async () => (await import("#cli/commands/other/config/index.ts")).configCommand },
  { name: "hello", load: async () => (await import("#cli/commands/other/hello.ts")).helloCommand },
  defineCommand("bench", "run benchmarks on this machine")
    .needsLinux()
    .subcommands([
      { name: "store", load: async () => (await import("#cli/commands/other/bench/store.ts")).benchStoreCommand },
      {
        name: "api",
        load: async () => (await import("#cli/commands/other/bench/api.ts")).benchApiCommand(await loadControlPlane()),
      },
      {
        name: "scheduler",
        load: async () =>
          (await import("#cli/commands/other/bench/scheduler.ts")).benchSchedulerCommand(await loadControlPlane()),
      },
      {
        name: "million",
        load: async () =>
          (await import("#cli/commands/other/bench/million.ts")).benchMillionCommand(await loadControlPlane()),
      },
      {
        name: "reconcile",
        load: async () =>
          (await import("#cli/commands/other/bench/reconcile.ts")).benchReconcileCommand(await loadControlPlane()),
      },
    ]),
  defineCommand("sim", "simulate the store under faults").subcommands([
    { name: "run", load: async () => (await import("#cli/commands/other/sim/run.ts")).simRunCommand(loadSimulation) },
  ]),
  defineCommand("chaos", "inject faults into real clusters")
    .needsLinux()
    .subcommands([
      {
        name: "run",
        load: async () => (await import("#cli/commands/other/chaos/run.ts")).chaosRunCommand(readStatus),
      },
      {
        name: "maintenance",
        load: async () => (await import("#cli/commands/other/chaos/maintenance.ts")).chaosMaintenanceCommand,
      },
      {
        name: "components",
        load: async () => (await import("#cli/commands/other/chaos/components.ts")).chaosComponentsCommand,
      },
      { name: "check", load: async () => (await import("#cli/commands/other/chaos/check.ts")).chaosCheckCommand },
    ]),
  { name: "completion", load: async () => (await import("#cli/commands/other/completion.ts")).completionCommand },
  { name: "version", load: async () => (await import("#cli/commands/other/version.ts")).versionCommand },
  {
    name: "__complete",
    isHidden: true,
    load: async () => (await import("#cli/completion/complete.ts")).completeCommand(createProgram),
  },
];
