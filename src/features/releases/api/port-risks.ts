/** Finds the published ports whose clients change, because the host's firewall begins or ceases to apply. Pure. */
import { type Draft, type KubeObject, podTemplateOf } from "#api/index.ts";
import { firewalledLabel } from "#api/kubun/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { findObject, isWorkload } from "./manifests.ts";
import type { Risk } from "./risks.ts";

export function portRisksOf(
  type: "close" | "open",
  before: readonly KubeObject[],
  after: readonly KubeObject[],
): readonly Risk[] {
  const isFirewalled = (object: KubeObject): boolean =>
    ((isWorkload(object) ? podTemplateOf(object) : undefined) ?? object).metadata?.labels?.[firewalledLabel] === "true";
  return after.flatMap((next) => {
    const old = findObject(before, next);
    if (old === undefined || isFirewalled(old) === isFirewalled(next) || isFirewalled(next) !== (type === "close"))
      return [];
    const items = publishedPortsOf(next).filter((port) => publishedPortsOf(old).includes(port));
    return items.length > 0 ? { type, name: next.metadata.name!, items } : [];
  });
}

const publishedPortsOf = (object: KubeObject): readonly string[] =>
  isWorkload(object)
    ? (podTemplateOf(object)?.spec?.containers[0]?.ports ?? []).flatMap(({ hostPort }) =>
        hostPort ? `${hostPort}` : [],
      )
    : ((object as Draft<Service>).spec?.ports ?? []).map(({ port }) => `${port}`);
