/**
 * AdmissionPolicyParamAccess: to write a policy or a binding, a user must be allowed to read the parameter objects that
 * it names. Otherwise the messages and decisions of the policy would reveal their content.
 *
 * @see k8s.io/kubernetes/pkg/registry/admissionregistration
 */
import { equalJson, lookupTable } from "#lib/base/index.ts";
import { type Draft, forbiddenField, invalid } from "#api/index.ts";
import type {
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
  ParamKind,
  ParamRef,
} from "#api/types/admissionregistration.v1.ts";
import type { UserInfo } from "../../types.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { admissionRegistrationGroup } from "../matching.ts";

/** Maps each binding resource to its policy resource. */
const policiesOf = lookupTable<string>({
  validatingadmissionpolicybindings: "validatingadmissionpolicies",
  mutatingadmissionpolicybindings: "mutatingadmissionpolicies",
});
const policyResources = new Set(Object.values(policiesOf));

export function policyParamAccess(context: PluginContext): AdmissionPlugin {
  return {
    name: "AdmissionPolicyParamAccess",
    operations: ["CREATE", "UPDATE"],
    matches: ({ definition: { group, plural }, subresource }) =>
      group === admissionRegistrationGroup &&
      subresource === "" &&
      (plural in policiesOf || policyResources.has(plural)),
    async validate(request) {
      if (request.user.groups.includes("system:masters")) return;
      if (policyResources.has(request.definition.plural)) await checkPolicy(context, request);
      else await checkBinding(context, request);
    },
  };
}

async function checkPolicy(context: PluginContext, request: AdmissionRequest): Promise<void> {
  const { paramKind } = (request.object as Draft<MutatingAdmissionPolicy>).spec ?? {};
  const before = (request.old as Draft<MutatingAdmissionPolicy> | undefined)?.spec?.paramKind;
  if (!paramKind || equalJson(paramKind, before)) return;
  const target = { ...resourceOf(context, paramKind), namespace: "*", name: "*" };
  if (await context.allows(request.user, { type: "resource", verb: "get", ...target })) return;
  const { kind, apiVersion } = paramKind;
  const what = `all objects of the referenced paramKind (kind=${kind}, apiVersion=${apiVersion})`;
  refuse(request, "spec.paramKind", `user ${userText(request.user)} must have "get" permission on ${what}`);
}

async function checkBinding(context: PluginContext, request: AdmissionRequest): Promise<void> {
  const { paramRef, policyName = "" } = (request.object as Draft<MutatingAdmissionPolicyBinding>).spec ?? {};
  const before = (request.old as Draft<MutatingAdmissionPolicyBinding> | undefined)?.spec;
  if (!paramRef || (equalJson(paramRef, before?.paramRef) && policyName === before?.policyName)) return;
  const { name = "", namespace = "" }: ParamRef = paramRef;
  const policies = { group: admissionRegistrationGroup, resource: policiesOf[request.definition.plural]! };
  const policy = context.get(policies, { namespace: "", name: policyName }) as
    Draft<MutatingAdmissionPolicy> | undefined;
  const target = { ...resourceOf(context, policy?.spec?.paramKind), namespace, name };
  const verb = name === "" ? "list" : "get";
  if (await context.allows(request.user, { type: "resource", verb, ...target })) return;
  const why = `user ${userText(request.user)} does not have "${verb}" permission on the object referenced by paramRef`;
  refuse(request, "spec.paramRef", why);
}

/** An unknown paramKind may be any resource, so the user needs access to all. */
function resourceOf({ definitionOf }: PluginContext, paramKind: ParamKind | undefined) {
  if (!paramKind) return { group: "*", resource: "*" };
  const { apiVersion = "", kind = "" } = paramKind;
  const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
  return { group, resource: definitionOf(apiVersion, kind)?.plural ?? "*" };
}

function refuse({ definition, object }: AdmissionRequest, field: string, why: string): never {
  throw invalid({ ...definition, name: object?.metadata.name ?? "" }, [forbiddenField(field, why)]);
}

/** Returns the user in the format of Go's `%v`, as in upstream's message. */
function userText({ username, uid = "", groups, extra = {} }: UserInfo): string {
  const more = Object.entries(extra).map(([key, values]) => `${key}:[${values.join(" ")}]`);
  return `&{${username} ${uid} [${groups.join(" ")}] map[${more.sort().join(" ")}]}`;
}
