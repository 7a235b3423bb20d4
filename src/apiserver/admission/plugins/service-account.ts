/**
 * ServiceAccount: assigns every pod a ServiceAccount from its namespace and, unless disabled, mounts the account's
 * token. If the account asks for it, restricts the pod to the Secrets that the account lists.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/serviceaccount
 */
import { containersOf, type Draft, mirrorAnnotation, forbidden } from "#api/index.ts";
import type { Container, Pod, PodSpec, ServiceAccount, Volume } from "#api/types/core.v1.ts";
import { cloneJson } from "#lib/base/index.ts";
import { automountedTokenSeconds } from "../../authn/service-account-tokens.ts";
import { type AdmissionPlugin, type AdmissionRequest, forResource, type PluginContext } from "../plugin.ts";
import { podReferences } from "../../authz/pod-references.ts";

const mountPath = "/var/run/secrets/kubernetes.io/serviceaccount";
const volumePrefix = "kube-api-access-";
const enforceAnnotation = "kubernetes.io/enforce-mountable-secrets";
const fileMode = 0o644;
const podResource = { group: "", resource: "pods" };
const isPod = forResource(podResource);
const isEphemeralContainers = forResource(podResource, "ephemeralcontainers");

export function serviceAccountAdmission(context: PluginContext): AdmissionPlugin {
  return {
    name: "ServiceAccount",
    isReusable: true,
    operations: ["CREATE", "UPDATE"],
    matches: (request) => (request.operation === "CREATE" ? isPod : isEphemeralContainers)(request),
    async admit(request) {
      if (request.operation !== "CREATE") return;
      const pod = request.object as Draft<Pod>;
      const { spec } = pod;
      if (spec === undefined || pod.metadata.annotations?.[mirrorAnnotation] !== undefined) return;
      spec.serviceAccountName ||= spec.serviceAccount || "default";
      spec.serviceAccount = spec.serviceAccountName;
      const account = await accountOf(context, request, spec);
      if (mountsToken(spec, account)) mountToken(spec, suffixOf(account));
      if ((spec.imagePullSecrets ?? []).length === 0 && (account.imagePullSecrets ?? []).length > 0) {
        spec.imagePullSecrets = cloneJson(account.imagePullSecrets);
      }
    },
    async validate(request) {
      const why = await problemOf(context, request);
      if (why !== undefined) throw forbidden(podResource, request.name, why);
    },
  };
}

async function accountOf(
  context: PluginContext,
  { namespace, name }: AdmissionRequest,
  { serviceAccountName }: PodSpec,
): Promise<Draft<ServiceAccount>> {
  if (!serviceAccountName)
    throw forbidden(podResource, name, `no service account specified for pod ${namespace}/${name}`);
  const account = await context.serviceAccount(namespace, serviceAccountName);
  if (account !== undefined) return account as Draft<ServiceAccount>;
  const why = `error looking up service account ${namespace}/${serviceAccountName}: serviceaccount "${serviceAccountName}" not found`;
  throw forbidden(podResource, name, why);
}

async function problemOf(context: PluginContext, request: AdmissionRequest): Promise<string | undefined> {
  const pod = request.object as Draft<Pod>;
  const { metadata, spec } = pod;
  if (spec === undefined) return undefined;
  const isNew = request.operation === "CREATE";
  if (isNew && metadata.annotations?.[mirrorAnnotation] !== undefined) return mirrorPodProblem(pod);
  const account = await accountOf(context, request, spec);
  if (!/^(1|t|T|true|True|TRUE)$/.test(account.metadata.annotations?.[enforceAnnotation] ?? "")) return undefined;
  const [why] = unlistedSecrets(isNew ? spec : { ephemeralContainers: spec.ephemeralContainers }, account);
  return why;
}

/** Any user can add the mirror annotation, so it must not be a way around the account's list of Secrets. */
function mirrorPodProblem(pod: Draft<Pod>): string | undefined {
  const { serviceaccounts, secrets } = podReferences(pod);
  if (serviceaccounts.size > 0) return "a mirror pod may not reference service accounts";
  if (secrets.size > 0) return "a mirror pod may not reference secrets";
  const hasToken = pod.spec?.volumes?.some(({ projected }) =>
    projected?.sources?.some((each) => each.serviceAccountToken),
  );
  return hasToken ? "a mirror pod may not use ServiceAccountToken volume projections" : undefined;
}

/** Yields upstream's message for each reference to a Secret that the account does not list. */
function* unlistedSecrets(spec: Partial<PodSpec>, account: Draft<ServiceAccount>): Generator<string> {
  const because = `is not allowed because service account ${account.metadata.name} does not reference that`;
  const mountable = new Set(account.secrets?.map(({ name }) => name));
  for (const { where, name } of secretReferences(spec)) {
    if (!mountable.has(name)) yield `${where} secret.secretName="${name}" ${because} secret`;
  }
  const pullable = new Set(account.imagePullSecrets?.map(({ name }) => name));
  for (const [index, { name }] of (spec.imagePullSecrets ?? []).entries()) {
    if (!pullable.has(name)) yield `imagePullSecrets[${index}].name="${name}" ${because} imagePullSecret`;
  }
}

/** Unlike upstream, includes projected volumes, which would otherwise bypass the restriction. */
function* secretReferences(spec: Partial<PodSpec>): Generator<{ where: string; name: string | undefined }> {
  for (const volume of spec.volumes ?? []) {
    if (volume.secret) yield { where: "volume with", name: volume.secret.secretName };
    for (const { secret } of volume.projected?.sources ?? [])
      if (secret) yield { where: "volume with", name: secret.name };
  }
  const lists = {
    "init container": spec.initContainers,
    container: spec.containers,
    "ephemeral container": spec.ephemeralContainers,
  };
  for (const [role, containers = []] of Object.entries(lists)) {
    for (const { name, env = [], envFrom = [] } of containers) {
      for (const { name: variable, valueFrom } of env) {
        const where = `${role} ${name} with envVar ${variable} referencing`;
        if (valueFrom?.secretKeyRef) yield { where, name: valueFrom.secretKeyRef.name };
      }
      for (const { secretRef } of envFrom) {
        if (secretRef) yield { where: `${role} ${name} with envFrom referencing`, name: secretRef.name };
      }
    }
  }
}

/** The suffix is the same for all pods of an account, so that pods of one template differ only in their names. */
const suffixOf = ({ metadata }: Draft<ServiceAccount>): string => metadata.uid!.slice(-5);

function mountsToken(spec: PodSpec, account: Draft<ServiceAccount>): boolean {
  return spec.automountServiceAccountToken ?? account.automountServiceAccountToken ?? true;
}

function mountToken(spec: PodSpec, suffix: string): void {
  // Validation comes later, so required fields can be missing here.
  const existing = spec.volumes?.find((volume) => volume.name?.startsWith(volumePrefix));
  const name = existing?.name ?? volumePrefix + suffix;
  let isMounted = false;
  for (const container of containersOf(spec)) {
    if (container.volumeMounts?.some((mount) => mount.mountPath === mountPath)) continue;
    addMount(container, name);
    isMounted = true;
  }
  if (isMounted && existing === undefined) spec.volumes = [...(spec.volumes ?? []), tokenVolume(name)];
}

function addMount(container: Container, name: string): void {
  container.volumeMounts = [...(container.volumeMounts ?? []), { name, readOnly: true, mountPath }];
}

function tokenVolume(name: string): Volume {
  return {
    name,
    projected: {
      defaultMode: fileMode,
      sources: [
        { serviceAccountToken: { expirationSeconds: automountedTokenSeconds, path: "token" } },
        { configMap: { name: "kube-root-ca.crt", items: [{ key: "ca.crt", path: "ca.crt" }] } },
        {
          downwardAPI: {
            items: [{ path: "namespace", fieldRef: { apiVersion: "v1", fieldPath: "metadata.namespace" } }],
          },
        },
      ],
    },
  };
}
