/** What the user may do, so that the pages offer nothing else. The server still decides. */
import { type Signal, signal } from "@preact/signals";
import type { ResourceAttributes, SelfSubjectAccessReview } from "#api/types/authorization.v1.ts";
import { sleep } from "#lib/base/index.ts";
import { type Resource, wellKnownResources } from "../../model/resources.ts";
import { create } from "./api.ts";
import { clock } from "./clock.ts";
import { namespace as chosenNamespace } from "./navigation.ts";

export type Permission = ResourceAttributes | { readonly verb: string; readonly path: string };

export const permissionFor = (
  verb: string,
  { group, plural, namespaced }: Pick<Resource, "group" | "plural" | "namespaced">,
  { namespace, name }: { readonly namespace?: string | undefined; readonly name?: string | undefined } = {},
  subresource?: string,
): Permission => ({ verb, group, resource: plural, subresource, namespace: namespaced ? namespace : undefined, name });

/** For one of kubun's own kinds without a namespace. */
export const kubunPermission = (verb: string, resource: string): Permission => ({ verb, group: "kubun.dev", resource });

export const deployPermission = (): Permission =>
  permissionFor("create", wellKnownResources.deployments, { namespace: chosenNamespace.value });

const answers = new Map<string, Signal<boolean | undefined>>();
const answerLifeMs = 60_000;
const retryMs = 5_000;

/** Returns undefined until the server has answered. A component that calls this re-renders with the answer. */
export function mayDo(permission: Permission): boolean | undefined {
  // Most roles name no objects, so one answer serves all rows of a list.
  const general = "path" in permission || !permission.name ? false : mayDo({ ...permission, name: undefined });
  if (general !== false) return general;
  const key = JSON.stringify(permission);
  if (!answers.has(key)) void renewWhileShown(key, permission);
  return answers.get(key)!.value;
}

async function renewWhileShown(key: string, permission: Permission): Promise<void> {
  let isShown = false;
  const answer = signal<boolean | undefined>(undefined, {
    watched: () => (isShown = true),
    unwatched: () => (isShown = false),
  });
  answers.set(key, answer);
  for (;;) {
    const isYes = await review(permission);
    answer.value = isYes ?? answer.peek() ?? true;
    await sleep(clock, isYes === undefined ? retryMs : answerLifeMs);
    if (!isShown) return void answers.delete(key);
  }
}

/** Assumes yes if the server does not say. */
export const isAllowed = async (permission: Permission): Promise<boolean> => (await review(permission)) ?? true;

async function review(permission: Permission): Promise<boolean | undefined> {
  const spec = "path" in permission ? { nonResourceAttributes: permission } : { resourceAttributes: permission };
  const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
  const reviewed = await create<SelfSubjectAccessReview>(path, { metadata: {}, spec }).catch(() => undefined);
  return reviewed?.status?.allowed;
}
