/** Prompts and messages about the old cluster's other nodes, for `agent snapshot restore` and `agent recover`. */
import type { MissingNodePolicy, PreviousNode, PreviousNodesPlan } from "#app/index.ts";
import { UsageError } from "../../errors.ts";
import { formatTable } from "../../output/table.ts";
import { defineFlags } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

/** Flags that answer the `promptForMissingNodes` prompt in advance. */
export const missingNodeFlags = defineFlags()
  .choice(
    "--missing-nodes <what>",
    "keep: wait for the other nodes; remove: lock out all of them and replace their pods",
    ["keep", "remove"],
  )
  .repeatable("--exclude <node>", "lock out this node and replace its pods, and wait for the others; repeatable");

/**
 * Asks which nodes will not return, unless the flags have said so. Without a terminal, it only lists the nodes.
 *
 * @throws UsageError on an empty answer
 */
export async function promptForMissingNodes(
  io: Io,
  { nodes, isDecided }: PreviousNodesPlan,
): Promise<MissingNodePolicy> {
  if (isDecided) return {};
  if (!io.canAsk) {
    io.error(formatNodes(nodes));
    return {};
  }
  io.error(
    `${formatNodes(nodes)}\nThe cluster can wait for these nodes, or lock out some and replace their pods. No volume is deleted.\n`,
  );
  for (;;) {
    const words = (await io.ask('Which nodes will not return? Type their names, "all" or "none": ')).match(/[^\s,]+/g);
    if (words === null) throw new UsageError("no node was named. Nothing was changed.");
    if (words.join() === "none") return { missingNodes: "keep" };
    if (words.join() === "all") return { missingNodes: "remove" };
    const unknown = words.find((word) => !nodes.some(({ name }) => name === word));
    if (unknown === undefined) return { exclude: words };
    io.error(`There is no node ${unknown} in this list.\n`);
  }
}

const fates: Readonly<Record<PreviousNode["role"], string>> = {
  worker: "reconnects automatically",
  server: "was a server, and must join again",
  other: "was not a member; must join again, unless it is a non-kubun kubelet",
};

export function formatNodes(nodes: readonly PreviousNode[]): string {
  const rows = nodes.map(({ name, role, isExcluded }) => [
    name,
    isExcluded ? "is locked out; its Node and pods are deleted at the first start" : fates[role],
  ]);
  return formatTable(["NODE", "IN THE NEW CLUSTER"], rows);
}

/** Returns the node table followed by next steps for the user, or an empty string if there are no nodes. */
export function describeNodes(nodes: readonly PreviousNode[]): string {
  if (nodes.length === 0) return "";
  const awaited = nodes.filter(({ isExcluded }) => !isExcluded);
  const notes = [
    awaited.some(({ role }) => role === "worker") &&
      "A worker that was removed after this data was saved also reconnects, unless you pass it to --exclude.\n" +
        'To lock it out later, run "agent delete node NODE".',
    awaited.length > 0 && '"agent status" shows the nodes that are not back yet, and how to continue without them.',
    awaited.length < nodes.length &&
      "PersistentVolumeClaims and volumes are kept. A pod whose local volume has no backup waits for a node with the old node's name.",
    'Any other node can join with its old data directory and keep its volumes. Create a token with "agent token create",\n' +
      "stop the agent on that node, and run there:\n\n  agent join SERVER --token-file FILE    # for a service: agent install --join SERVER --token-file FILE",
  ];
  return `\n${formatNodes(nodes)}\n${notes.filter((note) => note !== false).join("\n")}\n`;
}
