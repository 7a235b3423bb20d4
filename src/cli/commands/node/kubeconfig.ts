import { callAdminSocket, issueKubeconfig } from "#app/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { findDataDirectory } from "../../connection/local-node.ts";
import { UsageError } from "../../errors.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand(
  "kubeconfig",
  "print a kubeconfig with a new client certificate",
  "Print a kubeconfig with a new client certificate, signed by the cluster CA in the node's data directory.",
)
  .option("--user <name>", "user name (default: kubernetes-admin)")
  .repeatable("--group <name>", "group of the user; repeatable (default: system:masters, without --user)")
  .option(
    "--server <url>",
    "API server URL (default: from --api-address, else --node-external-ip, else --tls-san, else the node's address)",
  )
  .with(dataDirFlag)
  .examples("agent kubeconfig > admin.yaml", "agent kubeconfig --user jane --group developers > jane.yaml");

type Options = OptionsOf<typeof syntax>;

export const kubeconfigCommand = syntax.runs("non-destructive", kubeconfig);

const adminUser = "kubernetes-admin";
const adminGroup = "system:masters";
const recordMs = 5_000;

/** Signs a client certificate with the CA key in the data directory, which only root can read. */
async function kubeconfig(io: Io, options: Options): Promise<void> {
  const { group, user, server } = options;
  if (server !== undefined && URL.parse(server)?.protocol !== "https:") {
    throw new UsageError("--server takes a URL such as https://cluster.example.org:6443");
  }
  if (user === undefined && group.length > 0) throw new UsageError("--group needs --user");
  const dataDirectory = findDataDirectory(options);
  const groups = user === undefined ? [adminGroup] : group;
  io.out(await issueKubeconfig({ dataDirectory, user: user ?? adminUser, groups, server }));
  await callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(recordMs) }, "recordCredentials").catch(
    (error: unknown) =>
      io.error(
        `Warning: "agent user" cannot list or revoke this kubeconfig until this server has recorded it: ${errorMessage(error)}\n`,
      ),
  );
}
