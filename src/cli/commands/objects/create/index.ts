/**
 * `agent create`. The generated objects include the empty fields that kubectl prints, such as `resources: {}`, so that
 * `--dry-run=client -o yaml` matches what tutorials show.
 */
import { locateManifest, manifestFlags, readManifests } from "#cli/arguments/manifests.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { openSession } from "#cli/connection/session.ts";
import { tryEach, UsageError } from "#cli/errors.ts";
import { createResultPrinter } from "#cli/output/result-printer.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { createConfigMapCommand } from "./configmap.ts";
import { createDeploymentCommand } from "./deployment.ts";
import { createIngressCommand } from "./ingress.ts";
import { createCronJobCommand, createJobCommand } from "./job.ts";
import { createNamespaceCommand } from "./namespace.ts";
import { createPodDisruptionBudgetCommand } from "./poddisruptionbudget.ts";
import { createPriorityClassCommand } from "./priorityclass.ts";
import { createQuotaCommand } from "./quota.ts";
import { createRoleCommand } from "./role.ts";
import { createRoleBindingCommand } from "./rolebinding.ts";
import { createSecretCommand } from "./secret.ts";
import { createServiceCommand } from "./service.ts";
import { createServiceAccountCommand } from "./serviceaccount.ts";
import { createTokenCommand } from "./token.ts";

const syntax = defineCommand("create [kind...]", "create objects from flags or files")
  .usage("KIND NAME [flags] | -f FILE")
  .with(manifestFlags)
  .with(createFlags)
  .examples(
    "agent create namespace shop",
    "agent create deployment web --image nginx --dry-run=client -o yaml",
    "agent create -f examples/web.yaml",
  );

type Options = OptionsOf<typeof syntax, "recursive">;

const generators = [
  createNamespaceCommand,
  createDeploymentCommand,
  createJobCommand,
  createCronJobCommand,
  createServiceCommand,
  createIngressCommand,
  createConfigMapCommand,
  createSecretCommand,
  createServiceAccountCommand,
  createTokenCommand,
  createRoleCommand("Role"),
  createRoleCommand("ClusterRole"),
  createRoleBindingCommand("RoleBinding"),
  createRoleBindingCommand("ClusterRoleBinding"),
  createQuotaCommand,
  createPodDisruptionBudgetCommand,
  createPriorityClassCommand,
];

export const createCommand = syntax.runs("non-destructive", createFromFiles, generators);

/** Continues past objects that fail, and reports all errors at the end. */
async function createFromFiles(io: Io, [kind]: readonly string[], options: Options): Promise<void> {
  if (kind !== undefined || options.filename.length === 0) {
    const kinds = generators.map(({ name }) => name).join(", ");
    const problem = kind === undefined ? "specify what to create" : `cannot create ${JSON.stringify(kind)} from flags`;
    throw new UsageError(`${problem}; use one of ${kinds}, or write a manifest and pass it with -f`);
  }
  const manifests = await readManifests(io, options);
  const session = await openSession(io, options);
  const print = await createResultPrinter(io, options);
  await tryEach(manifests, async (manifest) => {
    const { object } = await locateManifest(session, manifest);
    await createObject(io, { ...options, namespace: undefined }, { object, session, print });
  });
}
