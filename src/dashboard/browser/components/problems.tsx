/** The problem list: what is wrong, since when, and how to fix it. */
import { useState } from "preact/hooks";
import { describeEffect, formatClockTime, type Problem, type RootCauseProblem } from "#api/problems/index.ts";
import { pageRefForObjectRef } from "../state/discovery.ts";
import { dashboardHost } from "../state/host.ts";
import { hrefOf, isViewingHistory, viewedTimeMs } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { Age, Button, CopyableCommand, ObjectLink } from "./basics.tsx";
import { Icon } from "./icon.tsx";
import { QuickFixButton } from "./remedy.tsx";
import { composition } from "../state/composition.ts";

const shownAtFirst = 20;
const explainedByLogs: readonly string[] = [
  "PodCrashing",
  "PodExiting",
  "PodOutOfMemory",
  "PodFailed",
  "PodNotReady",
  "HealthCheckFailing",
  "ProbeFailing",
  "ContainerKilledByProbe",
  "InitContainerRunning",
  "JobFailed",
];

export function ProblemList({ problems: all }: { readonly problems: readonly Problem[] }) {
  const problems = composition.problemCatalog.groupByCause(all);
  const [count, setCount] = useState(shownAtFirst);
  if (problems.length === 0) return null;
  const effects = problems.map((each) =>
    describeEffect(each, (time) => formatClockTime(time, viewedTimeMs()), t.effectTexts),
  );
  return (
    <>
      <ul class="problems" aria-label={t.problems}>
        {problems.slice(0, count).map((problem, index) => (
          <ProblemItem
            key={problem.id}
            problem={problem}
            effect={effects.indexOf(effects[index]) === index ? effects[index] : undefined}
          />
        ))}
      </ul>
      {problems.length > count && (
        <div>
          <Button onClick={() => setCount(count * 2)}>{t.showMore(problems.length - count)}</Button>
        </div>
      )}
    </>
  );
}

function ProblemItem({
  problem,
  effect,
}: {
  readonly problem: RootCauseProblem;
  readonly effect?: string | undefined;
}) {
  const { severity, object, since, detail, pods, command, code, consequences = [] } = problem;
  // Instance-specific remedies are only in English, so also show the translated general remedy.
  const { what, remedy } = composition.problemCatalog.explain({ ...problem, remedy: undefined }, t.problemTexts);
  const english = [detail, problem.remedy].filter(Boolean).join("\n");
  const pod = pods && pageRefForObjectRef({ kind: "Pod", namespace: object.namespace, name: pods.names[0] });
  return (
    <li class={severity === "critical" ? "bad" : "busy"}>
      <Icon name={severity} />
      <div class="problem">
        {effect && <strong>{effect}</strong>}
        <div class="problem-head">
          <span class="hidden">{t.severities[severity]}</span>
          <ObjectLink to={object} />
          <span class="muted">
            {[object.kind, object.namespace, pods && object.kind !== "Pod" && t.podCount(pods.count)]
              .filter(Boolean)
              .join(" · ")}
          </span>
          <span class="muted since">
            <Age time={since} as={t.since} />
          </span>
        </div>
        <p>
          {what} <span class="muted">{remedy}</span> <ProblemCodeLink code={code} />
        </p>
        {english && (
          <p class="detail" lang="en">
            {english}
          </p>
        )}
        {!isViewingHistory.value && (
          <div class="actions">
            {pod && explainedByLogs.includes(code) && (
              <Button icon="logs" href={hrefOf({ ...pod, tab: "logs" })}>
                {t.tabs.logs}
              </Button>
            )}
            {pod && (code === "PodUnschedulable" || command?.startsWith("agent plan ")) && (
              <Button icon="nodes" href={hrefOf(pod)}>
                {t.nodeByNode}
              </Button>
            )}
            <QuickFixButton problem={problem} />
            {command && <CopyableCommand text={command} />}
          </div>
        )}
        {consequences.length > 0 && (
          <ul class="problems" aria-label={t.consequences}>
            {consequences.slice(0, shownAtFirst).map((each) => (
              <ProblemItem key={each.id} problem={each} />
            ))}
          </ul>
        )}
        {consequences.length > shownAtFirst && <CopyableCommand text="agent status -o yaml" />}
      </div>
    </li>
  );
}

/** Links to the problem's entry in the reference. */
function ProblemCodeLink({ code }: { readonly code: string }) {
  if (dashboardHost.documentationUrl === undefined) return null;
  const href = `${dashboardHost.documentationUrl}reference/problems/#${code.toLowerCase()}`;
  return (
    <a class="problem-code" href={href} target="_blank" rel="noopener" title={t.documentation} hreflang="en">
      {t.problemReference(code)}
    </a>
  );
}
