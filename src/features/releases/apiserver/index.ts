/** The Releases admission plugin: it stamps who asks for a release or stores a variable, and guards the history. */
import * as v from "valibot";
import { releaseOfLabel, variableAuthorsAnnotation } from "#api/application/index.ts";
import { type Draft, forbidden } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "#apiserver/index.ts";
import { equalJson, getKey, mapValues } from "#lib/base/index.ts";
import { dictionary, tryDecodeJson } from "#lib/base/schema/index.ts";
import { delegatedSubjectOf, isOpenRequest, type ReleaseRequest, releaseRequests } from "../api/request.ts";

export const releaseAdmissionPlugins = [releases];

const openRequestsMax = 30;
const ownName = /^(?:compose|deploy)-[-a-z0-9]+\.(release-\d+|env|lock)$/;

function subjectOf({ definition: { group, plural }, subresource, object, old }: AdmissionRequest) {
  if (subresource !== "" || object === undefined) return undefined;
  if (group === releaseRequests.group) return plural === releaseRequests.plural && !old ? "request" : undefined;
  const isConfig = group === "" && (plural === "configmaps" || plural === "secrets");
  if (!isConfig && (plural !== "leases" || old)) return undefined;
  const suffix = ownName.exec(object.metadata.name ?? "")?.[1];
  if (!isConfig) return suffix === "lock" ? "lock" : undefined;
  const isLabeled = [object, old].some((each) => each?.metadata.labels?.[releaseOfLabel] !== undefined);
  if (isLabeled || suffix?.startsWith("release-")) return "record";
  return suffix === "env" && plural === "secrets" ? "variables" : undefined;
}

function releases(context: PluginContext): AdmissionPlugin {
  const resource = { group: releaseRequests.group, resource: releaseRequests.plural };
  /** True for the controller, a restore and a cluster administrator. */
  const mayWriteHistory = ({ user, namespace }: AdmissionRequest): Promise<boolean> =>
    context.allows(user, {
      type: "resource",
      verb: "patch",
      group: resource.group,
      resource: `${resource.resource}/status`,
      namespace,
      name: "",
    });
  return {
    name: "Releases",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    matches: (request) => subjectOf(request) !== undefined,
    async admit(request, reinvocation) {
      const { object, old, user, namespace } = request;
      const time = new Date(context.clock.now()).toISOString();
      if (subjectOf(request) === "variables") {
        const isRestored = !old && object!.metadata.annotations?.[variableAuthorsAnnotation];
        if (!isRestored || !(await mayWriteHistory(request))) stampVariables(object!, old, `${time} ${user.username}`);
      }
      const { metadata, spec } = object as Draft<ReleaseRequest>;
      if (subjectOf(request) !== "request" || !spec || reinvocation.isSecondRound) return;
      // A request that has an author is a copy, as from a backup tool. Without a delegation, it never runs.
      const isCopy = spec.author !== undefined;
      const stamped = {
        metadata: { ...metadata, namespace },
        spec: { ...spec, author: { user: user.username, time } },
      };
      const delegation = isCopy ? undefined : request.client?.delegate(delegatedSubjectOf(stamped));
      Object.assign(spec, { author: { ...stamped.spec.author, ...(delegation && { delegation }) } });
    },
    async validate(request) {
      const { definition, object, old, name, namespace } = request;
      const refuse = (why: string) => forbidden({ group: definition.group, resource: definition.plural }, name, why);
      const subject = subjectOf(request);
      if (subject === "lock") throw refuse("this agent command is older than the cluster; upgrade it");
      const requests = subject === "request" ? (context.list(resource, namespace) as readonly ReleaseRequest[]) : [];
      if (requests.filter(isOpenRequest).length >= openRequestsMax)
        throw refuse(`the namespace already has ${openRequestsMax} unfinished releases`);
      if (subject === "record" && !(old && isSameRecord(object!, old)) && !(await mayWriteHistory(request)))
        throw refuse("only the cluster writes the history of releases");
    },
  };
}

/** Owners may change, and finalizers may be removed. */
function isSameRecord(next: Draft<Secret>, old: Draft<Secret>): boolean {
  const contentOf = ({ data, immutable, metadata: { labels, annotations } }: Draft<Secret>) => ({
    data,
    immutable,
    labels,
    annotations,
  });
  const { finalizers = [] } = next.metadata;
  return (
    equalJson(contentOf(next), contentOf(old)) && finalizers.every((each) => old.metadata.finalizers?.includes(each))
  );
}

function stampVariables({ metadata, data }: Draft<Secret>, old: Draft<Secret> | undefined, stamp: string): void {
  const stamps = tryDecodeJson(dictionary(v.string()), old?.metadata.annotations?.[variableAuthorsAnnotation]) ?? {};
  const next = mapValues(data, (value, name) =>
    value === getKey(old?.data ?? {}, name) ? getKey(stamps, name) : stamp,
  );
  metadata.annotations = { ...metadata.annotations, [variableAuthorsAnnotation]: JSON.stringify(next) };
}
