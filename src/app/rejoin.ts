/**
 * Handles `agent join PEER` on a data directory that already holds a node. Its volumes, images and backups are kept.
 */
import { existsSync } from "node:fs";
import { signIdentityProof } from "#cluster/certificates/index.ts";
import { equalJson, type World } from "#lib/base/index.ts";
import { createSystemWorld, removeDurablySync } from "#lib/base/io.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { mergeServerAddresses } from "#store/cluster/index.ts";
import { createFileDisk } from "#store/member/index.ts";
import { tryConnect } from "./checks/try-connect.ts";
import { fetchNodeMembership } from "./common/membership.ts";
import { type NodeFile, readNodeFile, writeNodeFile } from "./config/data-directory/node-file.ts";
import { type DataPaths, dataPaths } from "./config/data-directory/paths.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { stopServiceIfBroken } from "./maintenance/failing-agent.ts";
import { planRejoin } from "./maintenance/rejoin-plan.ts";
import { checkArchivedStateLimit, commitRejoin, finishRejoin } from "./maintenance/archived-state.ts";
import { joinAsNewNode, locateServers } from "./new-node.ts";
import { preflight } from "./preflight/preflight.ts";
import { scrubSmallFiles } from "./scrub/small-files.ts";
import { conversionPathsOf } from "./conversion/state.ts";

/**
 * Prepares the data directory for `startNode`, and completes an earlier call that was interrupted by a crash. Changes
 * nothing if the node is a member or no server responds. `print` receives messages for the user.
 */
export async function rejoinIfNeeded(config: NodeConfig, print: (text: string) => void): Promise<void> {
  const paths = dataPaths(config.dataDirectory);
  await finish(paths, print);
  const old = readNodeFile(paths.node);
  if (config.join === undefined) return;
  if (await stopServiceIfBroken(paths.root))
    print('Stopped the failing service. Once the node has joined, press Ctrl-C and run "systemctl start kubun".\n');
  if (old === undefined) return;
  // `agent join` has no flags for cluster-wide settings, so use the saved ones.
  (await preflight({ ...config, ...old.cluster.settings })).release();
  const world = createSystemWorld({ level: config.logLevel });
  const plan = await planRejoin(old.cluster, config.join, async (question) => {
    // A node with an offline cache can start its pods without any server, so it must not delay them by waiting for an
    // unreachable peer.
    if (existsSync(paths.offline) && (await tryConnect(question.peer)) === "none")
      throw new Error("it cannot be reached");
    return fetchNodeMembership(old, paths, question);
  });
  if (plan.type === "join") {
    await joinAgain({ world, config, paths }, old);
    await finish(paths, print);
  } else if (plan.type === "follow") {
    const listed = plan.servers.filter(({ name }) => name !== old.nodeName);
    const located = await locateServers(
      { world, config, paths },
      mergeServerAddresses({ known: old.cluster.servers, listed }),
    );
    writeNodeFile(paths.node, { ...old, cluster: { ...old.cluster, clusterId: plan.clusterId, ...located } });
  } else if (plan.why !== undefined) {
    print(`Starting without the peer ${config.join.peer.address}: ${plan.why}.\n`);
  }
}

async function joinAgain(
  { world, config, paths }: { readonly world: World; readonly config: NodeConfig; readonly paths: DataPaths },
  old: NodeFile,
): Promise<void> {
  checkArchivedStateLimit(paths);
  // The files that are set aside must be there, and not only their mirrors.
  scrubSmallFiles(world, paths);
  const proveFormerKeys = (text: string) => signIdentityProof(openPkiDirectory(paths.pki), text);
  const staged = dataPaths(paths.rejoin);
  const { file, answer } = await joinAsNewNode({ world, config, paths: staged, proveFormerKeys }).catch(
    (error: unknown) => {
      // Keep the key only if the cluster may have accepted it.
      if (!openPkiDirectory(staged.pki).has("kubelet.key")) removeTreeSync(staged.root);
      throw error;
    },
  );
  const { nodePodCidr } = old;
  const keepsAddresses = nodePodCidr === answer.nodePodCidr && equalJson(old.cluster.settings, answer.settings);
  if (!keepsAddresses) {
    // The old pod CIDR may belong to another node by now.
    const { removePodsAndNetwork } = await import("./maintenance/reset.ts");
    await removePodsAndNetwork(paths, old, () => undefined);
  }
  // The record of a conversion must not make this node convert another cluster's store.
  removeDurablySync(conversionPathsOf(paths.conversion).state);
  // The volumes and images keep the format in which the former cluster wrote them.
  const next = { ...file, format: Math.max(old.format, file.format) };
  await commitRejoin(paths, keepsAddresses && nodePodCidr ? { ...next, nodePodCidr } : next, createFileDisk());
}

async function finish(paths: DataPaths, print: (text: string) => void): Promise<void> {
  const setAside = await finishRejoin(paths, createFileDisk());
  if (setAside === undefined) return;
  print(
    `This node has joined again, with its volumes, images and backups. Its former keys, settings and log are in ${setAside.directory}; ` +
      "delete that directory when you no longer need them.\n",
  );
  if (setAside.encryptionKeys === undefined) return;
  print(`If Secrets cannot be read, pass ${setAside.encryptionKeys} to "agent encryption import" on a server.\n`);
}
