import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import type { Revision } from "../../model/changes.ts";
import { toYaml } from "../../model/manifests.ts";
import { abbreviateDigests } from "../../model/summaries.ts";
import { Age } from "../components/basics.tsx";
import { t } from "../state/preferences.ts";
import { DiffView } from "./editor.tsx";
import { envVarSummaryOf } from "../../model/containers.ts";

/** Shows when a revision was created, and how it differs from the workload's pod template. */
export function RevisionDiff({
  current,
  revision,
}: {
  readonly current: PodTemplateSpec;
  readonly revision: Revision;
}) {
  // Credentials are hidden, but numbered, so that the diff still shows which ones change.
  const credentials: (string | undefined)[] = [];
  const textOf = ({ metadata = {}, spec }: PodTemplateSpec = {}) => {
    const template = structuredClone({ metadata, spec });
    const { containers = [], initContainers = [] } = template.spec ?? {};
    for (const variable of [...containers, ...initContainers].flatMap(({ env = [] }) => env)) {
      if (!envVarSummaryOf(variable).isSensitive) continue;
      credentials.push(variable.value);
      variable.value = `•••••• (${credentials.indexOf(variable.value) + 1})`;
    }
    return abbreviateDigests(toYaml(template));
  };
  return (
    <>
      <p class="muted">
        <Age time={revision.object.metadata.creationTimestamp} as={t.ago} /> {revision.cause && `· ${revision.cause}`}
      </p>
      <div class="filling">
        <DiffView before={textOf(current)} after={textOf(revision.template)} />
      </div>
    </>
  );
}
