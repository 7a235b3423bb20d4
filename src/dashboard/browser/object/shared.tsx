/** Helpers shared by several object views. */
import { useMemo } from "preact/hooks";
import { objectPath } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { CoreClusterState } from "#api/problems/index.ts";
import type { Patch } from "../../model/changes.ts";
import { wellKnownResources, type Resource } from "../../model/resources.ts";
import { ProblemList } from "../components/problems.tsx";
import { patch } from "../state/api.ts";
import { useObjects } from "../state/lists.ts";
import { viewedTimeMs } from "../state/navigation.ts";
import type { KindViewProps } from "./view.ts";
import { composition } from "../state/composition.ts";

export function objectApiPath(
  resource: Resource,
  { metadata: { name = "", namespace } }: KubeObject,
  subresource?: string,
): string {
  return objectPath(resource, { name, namespace }, subresource);
}

export const patchViewedObject = (
  { resource, object }: KindViewProps,
  body: Patch,
  subresource?: string,
): Promise<unknown> => patch(objectApiPath(resource, object, subresource), body);

interface OwnProblemsProps {
  readonly state: CoreClusterState;
  readonly namespace: string | undefined;
  /** Shows only the problems of this kind. */
  readonly only?: string;
}

/** Shows the problems derived from the objects on one page. */
export function ObjectProblems({ state, namespace, only }: OwnProblemsProps) {
  const events = useObjects(wellKnownResources.events, {
    namespace: namespace ?? "default",
    fieldSelector: "type=Warning",
  }).items;
  const nowMs = viewedTimeMs();
  const problems = useMemo(
    () => composition.problemCatalog.find({ ...state, events }, { nowMs }),
    [Math.floor(nowMs / 1000), events, state.pods?.length],
  );
  return <ProblemList problems={problems.filter(({ object }) => object.kind === (only ?? object.kind))} />;
}
