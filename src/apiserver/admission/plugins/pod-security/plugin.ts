/**
 * PodSecurity: rejects pods that violate their namespace's `enforce` level, warns about violations of its `warn` level,
 * and records violations of its `audit` level in the audit log.
 *
 * @see k8s.io/pod-security-admission/admission
 */
import { type Draft, forbidden, invalid, type KubeObject, notFound, podTemplateOf } from "#api/index.ts";
import { administratorsOnlyLabel, isAdministratorsOnly, podSecurityEnforceLabel } from "#api/kubun/index.ts";
import type { Namespace, Pod, PodTemplate } from "#api/types/core.v1.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import { resourceName } from "#apiserver/registry/keys.ts";
import { type DeepReadonly, equalJson } from "#lib/base/index.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../../plugin.ts";
import type { PodSecuritySubject } from "./checks.ts";
import { type Exemptions, defaultPodSecurityConfig, parsePodSecurityConfig } from "./configuration.ts";
import {
  isStricter,
  formatLevelVersion,
  type LevelVersion,
  type PodSecurityModes,
  type NamespacePolicy,
  podSecurityPolicyOf,
  privilegedModes,
  podSecurityViolations,
} from "./policy.ts";
import { tenantRestrictions } from "./tenant-restrictions.ts";
import { podImagesOf } from "../../pod-images.ts";

export function podSecurity(context: PluginContext): AdmissionPlugin {
  let { defaults, exemptions } = defaultPodSecurityConfig;
  const policyFor = async (request: AdmissionRequest): Promise<NamespacePolicy> =>
    podSecurityPolicyOf((await context.namespace(request.namespace))?.metadata.labels, defaults);
  return {
    name: "PodSecurity",
    isReusable: true,
    operations: ["CREATE", "UPDATE"],
    configure({ document }) {
      if (document !== undefined) ({ defaults, exemptions } = parsePodSecurityConfig(document));
    },
    matches: ({ definition, subresource }) =>
      subresource === "ephemeralcontainers" ||
      (subresource === "" && withTemplates.has(keyOf(definition))) ||
      (subresource === "" && definition.group === "" && ["pods", "namespaces", "services"].includes(definition.plural)),
    async admit(request) {
      if (request.definition.plural === "namespaces") return keepConfiguredDefault(request, defaults);
      const restrictions = tenantRestrictions.filter(({ applies }) => applies(request));
      if (restrictions.length === 0) return;
      const { enforce } = (await policyFor(request)).modes;
      if (enforce.level === "privileged" || exemptionOf(exemptions, request, {}) !== undefined) return;
      const bindings = context.list(roleBindings, request.namespace) as readonly RoleBinding[];
      if (isAdministratorsOnly((await context.namespace(request.namespace))?.metadata.labels, bindings)) return;
      const annotations = { ...request.object!.metadata.annotations };
      request.object!.metadata.annotations = annotations;
      for (const { restrict } of restrictions) {
        const warning = restrict(annotations);
        if (warning) request.warn(`PodSecurity ${formatLevelVersion(enforce)} ${warning}`);
      }
    },
    async validate(request) {
      const { definition } = request;
      if (definition.plural === "services") return;
      if (definition.plural === "namespaces") return checkNamespace(context, request, { defaults, exemptions });
      const isPod = definition.plural === "pods";
      const pod = isPod ? (request.object as Draft<Pod>) : templateOf(request.object!);
      if (pod?.spec === undefined) return;
      const exemption = exemptionOf(exemptions, request, pod.spec);
      if (exemption !== undefined) request.client?.annotate(`${annotationPrefix}exempt`, exemption);
      else if (isPod) checkPod(request, await context.namespace(request.namespace), defaults);
      else report(request, { metadata: pod.metadata ?? {}, spec: pod.spec }, await policyFor(request));
    },
  };
}

const roleBindings = { group: "rbac.authorization.k8s.io", resource: "rolebindings" };
const annotationPrefix = "pod-security.kubernetes.io/";

/** The level of kubun's namespace profile is only a default, so the administrator's own default replaces it. */
function keepConfiguredDefault({ operation, object }: AdmissionRequest, { enforce }: PodSecurityModes): void {
  const { labels = {} } = object!.metadata;
  if (operation !== "CREATE" || enforce.level === "privileged" || !isAdministratorsOnly(labels, [])) return;
  labels[podSecurityEnforceLabel] = enforce.level;
  delete labels[administratorsOnlyLabel];
}

/** Returns the reason that the request is exempt, for the audit annotation. */
function exemptionOf(
  { namespaces, usernames, runtimeClasses }: Exemptions,
  { namespace, user }: AdmissionRequest,
  { runtimeClassName }: Pick<NonNullable<Draft<Pod>["spec"]>, "runtimeClassName">,
): string | undefined {
  if (namespaces.includes(namespace)) return "namespace";
  if (usernames.includes(user.username)) return "user";
  return runtimeClassName !== undefined && runtimeClasses.includes(runtimeClassName) ? "runtimeClass" : undefined;
}

function checkPod(
  request: AdmissionRequest,
  namespace: DeepReadonly<KubeObject> | undefined,
  defaults: PodSecurityModes,
): void {
  const { definition, name, object, old } = request;
  if (old !== undefined && !needsCheck(request)) return;
  // A pod can outlive a namespace whose finalizers were removed. Its level is then unknown.
  if (old !== undefined && namespace === undefined)
    throw notFound({ group: "", resource: "namespaces" }, request.namespace);
  const policy = podSecurityPolicyOf(namespace?.metadata.labels, defaults);
  const { enforce } = policy.modes;
  const pod = subjectOf(object as Draft<Pod>);
  if (pod === undefined) return;
  const wrong = podSecurityViolations(pod, enforce);
  // A pod that passes a level needs no second check for it, and a rejected pod needs no warning.
  const skipsWarning = wrong !== undefined || equalJson(policy.modes.warn, enforce);
  report(request, pod, skipsWarning ? { ...policy, modes: { ...policy.modes, warn: privilegedModes.warn } } : policy);
  if (wrong !== undefined) {
    throw forbidden(resourceName(definition), name, `violates PodSecurity ${formatLevelVersion(enforce)}: ${wrong}`);
  }
}

/**
 * Reports whether an update changes a checked field, or runs new code with the privileges of a pod that may be older
 * than the namespace's level.
 */
function needsCheck({ subresource, object, old }: AdmissionRequest): boolean {
  if (subresource === "ephemeralcontainers") return true;
  const images = (pod: KubeObject) => podImagesOf(pod as Draft<Pod>).map(({ reference }) => reference);
  if (!equalJson(images(object!), images(old!))) return true;
  const relevant = ({ metadata }: KubeObject) =>
    Object.entries(metadata.annotations ?? {})
      .filter(([key]) => key.startsWith("container.apparmor.security") || key.startsWith("seccomp.security"))
      .sort();
  return JSON.stringify(relevant(object!)) !== JSON.stringify(relevant(old!));
}

function report({ client, warn }: AdmissionRequest, pod: PodSecuritySubject, { modes }: NamespacePolicy): void {
  const violationOf = (level: LevelVersion): string | undefined => {
    const wrong = podSecurityViolations(pod, level);
    return wrong && `would violate PodSecurity ${formatLevelVersion(level)}: ${wrong}`;
  };
  const warning = violationOf(modes.warn);
  const audited = violationOf(modes.audit);
  if (warning !== undefined) warn(warning);
  if (audited !== undefined) client?.annotate(`${annotationPrefix}audit-violations`, audited);
}

function subjectOf({ metadata, spec }: Draft<Pod>): PodSecuritySubject | undefined {
  return spec && { metadata, spec };
}

/** Maximum existing pods checked when a namespace's level becomes stricter. */
const podsMax = 3_000;

function checkNamespace(
  { list }: PluginContext,
  { object, old, name, warn: tell }: AdmissionRequest,
  { defaults, exemptions }: { readonly defaults: PodSecurityModes; readonly exemptions: Exemptions },
): void {
  const next = podSecurityPolicyOf((object as Draft<Namespace>).metadata.labels, defaults);
  const before = old && podSecurityPolicyOf(old.metadata.labels, defaults);
  const isNew = (message: string) => !before?.errors.some(({ field, value }) => `${field}${String(value)}` === message);
  const errors = next.errors.filter(({ field, value }) => isNew(`${field}${String(value)}`));
  if (errors.length > 0) throw invalid({ group: "", kind: "Namespace", name }, errors);
  const { enforce } = next.modes;
  if (before !== undefined && !isStricter(enforce, before.modes.enforce)) return;
  if (exemptions.namespaces.includes(name)) {
    const hasOwnPolicy =
      !equalJson(next.modes, defaults) && Object.values(next.modes).some(({ level }) => level !== "privileged");
    if (hasOwnPolicy)
      tell(`namespace ${JSON.stringify(name)} is exempt from Pod Security, and its policy will be ignored`);
    return;
  }
  if (before === undefined) return;
  const pods = (list({ group: "", resource: "pods" }, name) as readonly Pod[]).filter(
    ({ spec }) => !exemptions.runtimeClasses.includes(spec?.runtimeClassName ?? ""),
  );
  if (pods.length > podsMax)
    tell(`new PodSecurity enforce level only checked against the first ${podsMax} of ${pods.length} existing pods`);
  const byText = new Map<string, string[]>();
  for (const pod of pods.slice(0, podsMax)) {
    const subject = subjectOf(pod);
    const wrong = subject && reasonsOnly(podSecurityViolations(subject, enforce));
    if (wrong) byText.set(wrong, [...(byText.get(wrong) ?? []), pod.metadata.name ?? ""]);
  }
  if (byText.size === 0) return;
  tell(
    `existing pods in namespace ${JSON.stringify(name)} violate the new PodSecurity enforce level ${formatLevelVersion(enforce)}`,
  );
  for (const [text, names] of byText) tell(`${podsText(names)}: ${text}`);
}

/** Removes the details, so that one warning covers many pods. */
const reasonsOnly = (text: string | undefined): string | undefined => text?.replace(/ \([^()]*\)/g, "");

function podsText([first = "", ...others]: readonly string[]): string {
  if (others.length === 0) return first;
  return `${first} (and ${others.length} other ${others.length === 1 ? "pod" : "pods"})`;
}

const keyOf = ({ group, plural }: { readonly group: string; readonly plural: string }): string => `${plural}.${group}`;
const templateOf = (object: Draft<PodTemplate>) => object.template ?? podTemplateOf(object);

/** Violations in a pod template only cause warnings, because the pods themselves are checked later. */
const withTemplates = new Set([
  "cronjobs.batch",
  "daemonsets.apps",
  "deployments.apps",
  "jobs.batch",
  "podtemplates.",
  "replicasets.apps",
  "replicationcontrollers.",
  "statefulsets.apps",
]);
