import { useMemo } from "preact/hooks";
import type { CoreClusterState } from "#api/problems/index.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { ProblemList } from "../components/problems.tsx";
import { useObjects } from "../state/lists.ts";
import { viewedTimeMs } from "../state/navigation.ts";
import { composition } from "../state/composition.ts";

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
