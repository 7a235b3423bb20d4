/** Scale and rollout actions. */
import { composeProjectLabel, managedByDeployLabel } from "#api/application/index.ts";
import { collectionPath } from "#api/client/index.ts";
import { isConditionTrue, isControlledBy, isReason, type KubeList, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import { imagePatch, jobFromCronJob, restartPatch, specPatch } from "../../model/changes.ts";
import { wellKnownResources } from "../../model/resources.ts";
import type { Workload } from "../../model/summaries.ts";
import { showConfirmation } from "../components/dialogs.tsx";
import { create, requestJson } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { confirmRolloutUndo, revisionResources } from "./rollback.ts";
import type { ObjectAction, KindViewProps } from "./view.ts";
import { awaitRollout, changeObject, followRollout, reportOutcome } from "./writes.ts";

export function workloadActions(props: KindViewProps<Deployment>): readonly ObjectAction[] {
  const { kind } = props.resource;
  // An application is scaled and rolled back on its own page, which checks the risks and records a release.
  const isStandalone = !hasReleases(props.object);
  return [
    ...(["Deployment", "StatefulSet", "ReplicaSet"].includes(kind) && isStandalone ? [scale(props)] : []),
    ...(revisionResources[kind] ? [setImage(props), restart(props)] : []),
    ...(revisionResources[kind] && isStandalone ? [rollBack(props)] : []),
    ...(kind === "Deployment" ? [pause(props, "paused", props.object.spec?.paused)] : []),
  ];
}

const hasReleases = ({ metadata: { labels = {} } }: Workload): boolean =>
  composeProjectLabel in labels || labels[managedByDeployLabel.label] === managedByDeployLabel.value;

export const cronJobActions = (props: KindViewProps<CronJob>): readonly ObjectAction[] => [
  runNowAction(props),
  setImage(props),
  pause(props, "suspend", props.object.spec?.suspend),
];

export function runNowAction(props: KindViewProps<CronJob>): ObjectAction {
  const { metadata, spec } = props.object;
  const name = nameOf(props);
  const path = collectionPath(wellKnownResources.jobs, metadata.namespace);
  const run = async () => {
    const { items } = await requestJson<KubeList<Job>>(path);
    const act = () =>
      create(path, jobFromCronJob(props.object, items, clock.now())).then(
        () => t.jobStarted(name),
        (error: unknown) => Promise.reject(isReason(error, "AlreadyExists") ? new Error(t.jobRunning(name)) : error),
      );
    const hasEnded = ({ status }: Job) =>
      ["Complete", "Failed"].some((type) => isConditionTrue(status?.conditions, type));
    if (items.every((job) => !isControlledBy(job, props.object) || hasEnded(job))) return act();
    if ((spec?.concurrencyPolicy ?? "Allow") !== "Allow") throw new Error(t.jobRunning(name));
    return showConfirmation({ title: t.runAgainPrompt(name), verb: t.runNow, act });
  };
  return {
    icon: "deploy",
    label: t.runNow,
    needs: permissionFor("create", wellKnownResources.jobs, { namespace: metadata.namespace }),
    run,
  };
}

const nameOf = ({ object }: KindViewProps) => object.metadata.name!;

function scale(props: KindViewProps<Deployment>): ObjectAction {
  const fields = [{ name: "replicas", label: t.replicas, value: props.object.spec?.replicas ?? 1 }];
  const act = async (values: Readonly<Record<string, string>>) => {
    const replicas = Number(values["replicas"]);
    await changeObject(props, specPatch({ replicas }), { reviewed: ({ spec }) => spec.replicas, subresource: "scale" });
    const object = { ...props.object, spec: { ...props.object.spec, replicas } };
    reportOutcome(nameOf(props), awaitRollout({ ...props, object }), t.scaled(nameOf(props), replicas));
    return t.scaleStarted(nameOf(props));
  };
  const { volumes = [] } = props.object.spec?.template?.spec ?? {};
  const claims = volumes.flatMap(({ persistentVolumeClaim: claim }) =>
    claim && !claim.readOnly ? claim.claimName : [],
  );
  const text = claims.length > 0 ? t.replicasShare(claims.join(", ")) : undefined;
  return {
    icon: "scale",
    label: t.scale,
    needs: permissionFor("patch", props.resource, props.object.metadata, "scale"),
    run: () => showConfirmation({ title: t.scalePrompt(nameOf(props)), text, verb: t.scale, fields, act }),
  };
}

function setImage(props: KindViewProps<Workload>): ObjectAction {
  const containers = podTemplateOf(props.object)?.spec?.containers ?? [];
  const fields = containers.map(({ name, image = "" }) => ({ name, label: t.containerNamed(name), value: image }));
  const act = async (typed: Readonly<Record<string, string>>) => {
    const { kind } = props.resource;
    const names = fields.filter(({ name, value }) => typed[name]!.trim() !== value).map(({ name }) => name);
    if (names.length === 0) return t.noDifference;
    const reviewed = (workload: Workload) =>
      podTemplateOf(workload)?.spec?.containers.flatMap(({ name, image }) => (names.includes(name) ? [image] : []));
    const images = Object.fromEntries(names.map((name) => [name, typed[name]!]));
    const object = (await changeObject(props, imagePatch(kind, images), { reviewed })) as Deployment;
    return kind === "CronJob" || object.spec.paused ? t.changed(nameOf(props)) : followRollout({ ...props, object });
  };
  return {
    icon: "image",
    label: t.setImage,
    run: () => showConfirmation({ title: t.imagePrompt(nameOf(props)), verb: t.setImage, fields, act }),
  };
}

function restart(props: KindViewProps<Deployment>): ObjectAction {
  const act = async () => followRollout({ ...props, object: await changeObject(props, restartPatch(clock.now())) });
  const run = () =>
    showConfirmation({ title: t.restartPrompt(nameOf(props)), text: t.restartText, verb: t.restart, act });
  return { icon: "restart", label: t.restart, isDisabled: props.object.spec?.paused, run };
}

function rollBack(props: KindViewProps<Deployment>): ObjectAction {
  return {
    icon: "rollback",
    label: t.rollBack,
    isDisabled: props.object.spec?.paused,
    run: () => confirmRolloutUndo(props),
  };
}

function pause(props: KindViewProps, field: "paused" | "suspend", isPaused = false): ObjectAction {
  const run = () => changeObject(props, specPatch({ [field]: !isPaused })).then(() => t.changed(nameOf(props)));
  return isPaused ? { icon: "resume", label: t.resume, run } : { icon: "pause", label: t.pause, run };
}
