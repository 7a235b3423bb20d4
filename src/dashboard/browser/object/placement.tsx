/** Explains for each node why a pod is pending. A Web Worker runs the real scheduler code, as `agent plan` does. */
import { useState } from "preact/hooks";
import type { Pod } from "#api/types/core.v1.ts";
import type { NodeExplanation } from "#control/scheduler/index.ts";
import { Button, Card, ErrorNotice, Loading, ObjectLink, StatusBadge } from "../components/basics.tsx";
import { dashboardHost } from "../state/host.ts";
import { useAsyncResult } from "../state/lists.ts";
import { t } from "../state/preferences.ts";

const nodesMax = 100;

export function SchedulingExplanation({ pod }: { readonly pod: Pod }) {
  const [round, setRound] = useState(0);
  const { value, error } = useAsyncResult(`${pod.metadata.resourceVersion} ${round}`, (ended) =>
    dashboardHost.explainPod(pod, ended),
  );
  return (
    <Card
      title={t.nodeByNode}
      aside={<Button look="quiet" icon="restart" label={t.checkAgain} onClick={() => setRound(round + 1)} />}
    >
      <ErrorNotice error={error} />
      {value ? (
        <ul class="entries">
          {value.nodes.slice(0, nodesMax).map((each) => (
            <NodeEntry {...each} />
          ))}
        </ul>
      ) : (
        !error && <Loading />
      )}
      {value && value.nodes.length > nodesMax && <p class="card-foot">{t.someOf(nodesMax, value.nodes.length)}</p>}
      {value?.outcome.preempts && <p class="card-foot">{t.wouldPreempt(value.outcome.preempts.join(", "))}</p>}
    </Card>
  );
}

function NodeEntry({ node, failures }: NodeExplanation) {
  return (
    <li class="labelled">
      <StatusBadge tone={failures.length === 0 ? "good" : "bad"}>
        <ObjectLink to={{ kind: "Node", name: node }} />
      </StatusBadge>
      <div>
        {failures.length === 0 && t.fits}
        {failures.map(({ reason, detail }) => (
          <p lang="en">
            {reason} {detail && <span class="muted">{detail}</span>}
          </p>
        ))}
      </div>
    </li>
  );
}
