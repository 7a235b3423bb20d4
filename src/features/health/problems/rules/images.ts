/** Rules for loaded images that have too few copies. */
import {
  type ClusterImage,
  imageCopyBlockerOf,
  imageKey,
  imageReportOf,
  loadedAtAnnotation,
  nodeHasImage,
  withoutTaggedDigests,
} from "#api/bundled/index.ts";
import { findCondition, isConditionTrue } from "#api/index.ts";
import { withDescribeCommand, problemObjectOf, type RuleContext } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Restore } from "#features/backup/api/index.ts";
import type { BackupState } from "#features/backup/problems/index.ts";
import type { HealthFinding } from "../definitions.ts";

/** Time allowed for a copy: one minute plus one second per megabyte. */
const copyMsMax = ({ spec }: ClusterImage): number => 60_000 + spec.sizeBytes / 1_000;
const causesMax = 3;
const namesMax = 3;

type ImageFinding = HealthFinding & { readonly parameters: { readonly image: string } };

/**
 * Returns the running Restore that includes loaded images, if any. Such a Restore explains why images are missing and
 * why pods are waiting for them.
 */
export const imageRestoreOf = ({ restores = [] }: BackupState): Restore | undefined =>
  restores.find(({ spec, status }) => spec.images && status?.phase !== "Succeeded" && status?.phase !== "Failed");

export function* imageProblems(state: BackupState, context: RuleContext): Iterable<HealthFinding> {
  const { clusterImages = [], nodes } = state;
  const restore = imageRestoreOf(state);
  if (restore)
    return yield { code: "ImagesRestoring", ...withDescribeCommand("Restore", restore.metadata, "kubun.dev") };
  if (nodes === undefined) return;
  // A node can hold hundreds of images, which must not crowd out the other effects of its loss.
  const groups = Map.groupBy(findMissingCopies(clusterImages, nodes, context), ({ code, node }) => `${code} ${node}`);
  for (const [first, ...others] of groups.values()) yield withOtherImages(first, others);
}

function withOtherImages(first: ImageFinding, others: readonly ImageFinding[]): HealthFinding {
  if (others.length === 0) return first;
  const names = others.slice(0, namesMax).map(({ parameters }) => parameters.image);
  const more = others.length > namesMax ? ` and ${others.length - namesMax} more` : "";
  return {
    ...first,
    detail: `${first.detail} Also affected: ${names.join(", ")}${more}.`,
    command: "agent image list",
  };
}

function* findMissingCopies(
  clusterImages: readonly ClusterImage[],
  nodes: readonly Node[],
  context: RuleContext,
): Iterable<ImageFinding> {
  const newest = (times: readonly (string | undefined)[]) =>
    times.filter((time) => time !== undefined).sort((a, b) => context.ageMs(a) - context.ageMs(b))[0];
  for (const image of withoutTaggedDigests(clusterImages)) {
    const { metadata, spec } = image;
    const holders = nodes.filter((node) => nodeHasImage(node, image));
    const reachable = holders.filter(({ status }) => isConditionTrue(status?.conditions, "Ready"));
    // In a single-node cluster, an unready node is already reported as a node problem.
    if (metadata.deletionTimestamp || reachable.length > 1 || (nodes.length === 1 && holders.length === 1)) continue;
    const loadedAt = metadata.annotations?.[loadedAtAnnotation] ?? metadata.creationTimestamp;
    const since = newest([loadedAt, ...holders.map(readinessChangeOf)]);
    const object = problemObjectOf("ClusterImage", metadata);
    if (reachable.length === 0) {
      // Nodes report a new image shortly after its ClusterImage is created, so allow time for that. A node that lost
      // the image reports a failure instead.
      const origin = nodes.find((node) => nameOf(node) === spec.nodeName);
      const isLost = holders.length === 0 && origin !== undefined && failureOf(origin, image) !== undefined;
      if (!isLost && !context.isOverdue(since)) continue;
      const detail =
        holders.length > 0
          ? `Its copies are on nodes that are not ready: ${holders.slice(0, causesMax).map(nameOf).join(", ")}.`
          : `No node has its files. It was loaded on ${spec.nodeName}, which ${origin ? "has lost them" : "was deleted"}.`;
      const parameters = { image: spec.reference };
      yield { code: "ImageUnavailable", object, node: holders[0]?.metadata.name, since, parameters, detail };
      continue;
    }
    const others = nodes.filter((node) => node !== reachable[0]);
    const failed = others.filter((node) => failureOf(node, image) !== undefined);
    const able = others.filter((node) => !failed.includes(node) && imageCopyBlockerOf(node, image) === undefined);
    const hints = able.flatMap((node) => [readinessChangeOf(node), imageReportOf(node)?.copyingSince]);
    const began = newest([since, ...hints, ...others.map((node) => node.metadata.creationTimestamp)]);
    if (able.length > 0 ? context.ageMs(began) < copyMsMax(image) : !context.isOverdue(began)) continue;
    const causes = [...new Set([...failed, ...holders.filter((node) => others.includes(node)), ...others])];
    const detail = causes.slice(0, causesMax).map((node) => `The node ${nameOf(node)} ${causeOf(node, image)}.`);
    yield {
      code: "ImageNotCopied",
      object,
      node: causes[0]?.metadata.name,
      since,
      parameters: { image: spec.reference, node: nameOf(reachable[0]!) },
      detail: detail.join(" "),
      command: "agent image list",
    };
  }
}

function causeOf(node: Node, image: ClusterImage): string {
  const blocker = imageCopyBlockerOf(node, image);
  const failure = failureOf(node, image);
  if (blocker !== undefined) return nodeHasImage(node, image) ? `has a copy, but ${blocker}` : blocker;
  if (failure !== undefined) return `cannot copy it: ${failure}`;
  return imageReportOf(node)?.copyingSince ? "is still copying images" : "has not begun to copy it";
}

const nameOf = ({ metadata }: Node): string => metadata.name ?? "";
const failureOf = (node: Node, image: ClusterImage) => imageReportOf(node)?.failures.get(imageKey(image));
const readinessChangeOf = ({ status }: Node) => findCondition(status?.conditions, "Ready")?.lastTransitionTime;
