/** The buttons of an application and of its services, and the progress of the operations that they start. */
import { signal } from "@preact/signals";
import type { Application as Settings } from "#api/application/index.ts";
import { hasForgetfulRuntime } from "#api/application/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { CronJob } from "#api/types/batch.v1.ts";
import { showConfirmation, runWithToast, Button, Notice } from "#dashboard/browser/components/index.ts";
import { type ObjectAction, runNowAction } from "#dashboard/browser/object/index.ts";
import {
  describeError,
  hrefOf,
  isViewingHistory,
  mayDo,
  navigateAfterSaving,
  permissionFor,
  pageRefForObjectRef,
  showToast,
  t,
} from "#dashboard/browser/state/index.ts";
import { type PageRef, type TabName, wellKnownResources } from "#dashboard/model/index.ts";
import type { FailedReleaseError, Risk } from "#features/releases/api/index.ts";
import { type Application, type ApplicationId, applicationKey, type ApplicationService } from "./model/applications.ts";
import { type ApplicationOperations, applicationOperationsOf } from "./operations.ts";
import { loadReleaseOperations } from "./load-engine.ts";

interface Shown {
  readonly application: Application;
}

/** An operation can take minutes, and continues while the user visits other pages. */
const running = signal<readonly { readonly key: string; readonly text: string }[]>([]);

export function OperationProgress({ application }: { readonly application: ApplicationId }) {
  const own = running.value.filter(({ key }) => key === applicationKey(application));
  return (
    <>
      {own.map(({ text }) => (
        <Notice tone="idle">{text}</Notice>
      ))}
    </>
  );
}

/** Shows progress while `work` runs, and then a toast with its outcome. */
export function trackOperation(
  application: ApplicationId,
  verb: keyof typeof t.operationProgress,
  name: string,
  work: Promise<unknown>,
) {
  const entry = { key: applicationKey(application), text: t.operationProgress[verb](name) };
  running.value = [...running.value, entry];
  const finish = () => (running.value = running.value.filter((each) => each !== entry));
  void work
    .then(
      () => showToast(t.operationDone[verb](name)),
      (error: unknown) => showFailure(name, error),
    )
    .finally(finish);
}

/** The engine's bundle has its own copies of the error classes. */
function showFailure(name: string, error: unknown): void {
  const { name: type, status } = error as Error & Partial<Pick<FailedReleaseError, "status">>;
  if (status?.phase === "Canceled") showToast(t.releaseCanceled(name), "busy");
  else if (type === "TimeoutError") showToast(t.operationUnfinished(name), "busy");
  else showToast(t.operationFailed(name, describeError(error)), "bad");
}

/** Resolves once the objects exist, so that the form shows every refusal. A toast reports the outcome. */
export async function deployNewApplication(settings: Settings, namespace: string): Promise<PageRef> {
  const { name } = settings;
  const id = { origin: "deploy", namespace, name } as const;
  const written = Promise.withResolvers<void>();
  // The release's first step reports the objects that it has written.
  const work = (await loadReleaseOperations(id, () => written.resolve())).create(settings);
  await Promise.race([written.promise, work]);
  showToast(t.releaseStarted(name));
  trackOperation(id, "deploy", name, work);
  return { page: "feature", name: "applications", path: [namespace, id.origin, name] };
}

export const mayChange = ({ namespace }: ApplicationId): boolean | undefined =>
  mayDo(permissionFor("patch", wellKnownResources.deployments, { namespace }));

export function ApplicationActions({ application }: Shown) {
  const operations = applicationOperationsOf(application);
  if (operations === undefined || isViewingHistory.value || !mayChange(application)) return null;
  const { name, parts } = application;
  const act = async () => {
    await (await loadReleaseOperations(application)).remove();
    navigateAfterSaving(hrefOf({ page: "feature", name: "applications" }));
    return t.removed(name);
  };
  const remove = () =>
    showConfirmation({
      title: t.removePrompt(name),
      text: [
        t.removeText,
        <p>
          {t.services}: {parts.map((part) => part.name).join(", ")}
        </p>,
      ],
      verb: t.remove,
      isDangerous: true,
      act,
    });
  return (
    <>
      {lifecycleActions(application, operations, name, parts).map(({ icon, label, run }) => (
        <Button key={label} icon={icon} onClick={run}>
          {label}
        </Button>
      ))}
      <Button icon="delete" label={t.remove} onClick={remove} />
    </>
  );
}

export function ServiceActions({ application, part }: Shown & { readonly part: ApplicationService }) {
  if (isViewingHistory.value) return null;
  const { kind } = part.resource;
  const operations = applicationOperationsOf(application);
  const actions =
    operations && mayChange(application)
      ? [
          ...(kind === "Deployment" ? [scaleAction(application, operations, part)] : []),
          ...(kind === "CronJob" ? [runNowAction({ resource: part.resource, object: part.workload as CronJob })] : []),
          ...lifecycleActions(application, operations, part.name, [part]),
        ]
      : [];
  const pageRef = pageRefForObjectRef({ kind, ...part.workload.metadata })!;
  const link = (name: "logs" | "terminal", tab: TabName = name) => (
    <Button
      look="quiet"
      icon={name}
      needs={
        name === "terminal"
          ? permissionFor("create", wellKnownResources.pods, { namespace: application.namespace }, "exec")
          : undefined
      }
      label={`${t.tabs[name]}: ${part.name}`}
      href={hrefOf({ ...pageRef, tab })}
    >
      {t.tabs[name]}
    </Button>
  );
  return (
    <span class="part-actions">
      {kind === "CronJob" ? link("logs", "monitoring") : [link("logs"), link("terminal")]}
      {actions.map(({ icon, label, run }) => (
        <Button
          key={label}
          look="quiet"
          icon={icon}
          label={`${label}: ${part.name}`}
          onClick={() => runWithToast(run())}
        >
          {label}
        </Button>
      ))}
    </span>
  );
}

function lifecycleActions(
  application: Application,
  operations: ApplicationOperations,
  name: string,
  parts: readonly ApplicationService[],
): readonly ObjectAction[] {
  const run = async (verb: "restart" | "stop" | "start") => {
    const text = t.operationProgress[verb](name);
    const isRunning = running.peek().some((each) => each.key === applicationKey(application) && each.text === text);
    if (verb !== "start" || !isRunning) trackOperation(application, verb, name, operations[verb](parts));
  };
  const losesFiles = application.origin === "compose" && parts.some(({ pods }) => pods.some(hasForgetfulRuntime));
  const warning = losesFiles ? ` ${t.losesFiles}` : "";
  const start: ObjectAction = { icon: "resume", label: t.start, run: () => run("start") };
  const restart: ObjectAction = {
    icon: "restart",
    label: t.restart,
    run: () =>
      showConfirmation({
        title: t.restartPrompt(name),
        text: (application.origin === "compose" ? t.restartContainersText : t.restartText) + warning,
        verb: t.restart,
        act: () => run("restart"),
      }),
  };
  const stop: ObjectAction = {
    icon: "power",
    label: t.stop,
    run: () =>
      showConfirmation({
        title: t.stopPrompt(name),
        text: t.stopText + warning,
        verb: t.stop,
        isDangerous: true,
        act: () => run("stop"),
      }),
  };
  const isDown = ({ state }: ApplicationService) => ["stopped", "exited", "complete", "skipped"].includes(state);
  if (parts.every(isDown)) return [start];
  return [...(parts.some(({ state }) => state === "stopped") ? [start] : []), restart, stop];
}

function scaleAction(
  application: Application,
  operations: ApplicationOperations,
  part: ApplicationService,
): ObjectAction {
  const { metadata, spec } = part.workload as Deployment;
  const title = t.scalePrompt(part.name);
  const act = async (values: Readonly<Record<string, string>>) => {
    const replicas = Number(values["replicas"]);
    if (replicas === 0) return trackOperation(application, "stop", part.name, operations.stop([part]));
    const releases = await loadReleaseOperations(application);
    const { risks } = await releases.planScale(metadata.name, replicas);
    const scale = async () =>
      trackOperation(application, "scale", part.name, releases.scale(metadata.name, replicas, risks));
    if (risks.length === 0) return scale();
    showConfirmation({ title, details: <RiskChecklist risks={risks} />, verb: t.scale, isDangerous: true, act: scale });
  };
  const fields = [{ name: "replicas", label: t.replicas, value: spec?.replicas ?? 1 }];
  return { icon: "scale", label: t.scale, run: () => showConfirmation({ title, verb: t.scale, fields, act }) };
}

/** The form that contains it cannot be submitted until each risk is checked. */
export function RiskChecklist({ risks }: { readonly risks: readonly Risk[] }) {
  return (
    <>
      {risks.map((risk) => (
        <label class="risk" key={JSON.stringify(risk)}>
          <input type="checkbox" required />
          {t.risks[risk.type](risk.name, risk.items)}
        </label>
      ))}
    </>
  );
}
