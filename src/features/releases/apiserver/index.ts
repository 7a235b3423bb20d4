/** ReleaseAuthors: stamps who asks for a release, stores a variable or builds an image, and guards the history. */
import { releaseOfLabel } from "#api/application/index.ts";
import { type Draft, forbidden, type KubeObject } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "#apiserver/index.ts";
import { equalJson } from "#lib/base/index.ts";
import { sourcesIn } from "../api/image-pins.ts";
import { delegatedSubjectOf, isOpenRequest, type ReleaseRequest, releaseRequests } from "../api/request.ts";
import { stampsAnnotation, stampsOf } from "../api/stamps.ts";

export const releaseAdmissionPlugins = [releases];

const openRequestsMax = 30;
const stampsMax = 1000;
/** Padding would leave no room for the outcome. */
const metadataCharactersMax = 10_000;
const ownName = /^(?:compose|deploy)-[-a-z0-9]+\.(release-\d+|env|images|lock)$/;

function subjectOf({ definition: { group, plural }, subresource, object, old }: AdmissionRequest) {
  if (subresource !== "" || object === undefined) return undefined;
  if (group === releaseRequests.group) return plural === releaseRequests.plural && !old ? "request" : undefined;
  const isConfig = group === "" && (plural === "configmaps" || plural === "secrets");
  if (!isConfig && (plural !== "leases" || old)) return undefined;
  const suffix = ownName.exec(object.metadata.name ?? "")?.[1];
  if (!isConfig) return suffix === "lock" ? "lock" : undefined;
  const isLabeled = [object, old].some((each) => each?.metadata.labels?.[releaseOfLabel] !== undefined);
  if (isLabeled || suffix?.startsWith("release-")) return "record";
  return suffix === (plural === "secrets" ? "env" : "images") ? "inputs" : undefined;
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
    name: "ReleaseAuthors",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    matches: (request) => subjectOf(request) !== undefined,
    async admit(request, reinvocation) {
      const { object, old, user, namespace } = request;
      const time = new Date(context.clock.now()).toISOString();
      if (subjectOf(request) === "inputs") {
        const isRestored = !old && object!.metadata.annotations?.[stampsAnnotation];
        if (!isRestored || !(await mayWriteHistory(request))) stampEntries(object!, old, `${time} ${user.username}`);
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
      const { annotations, ...rest } = object!.metadata;
      const isPadded = JSON.stringify([rest, subject === "request" && annotations]).length > metadataCharactersMax;
      if (subject === "request" && isPadded) throw refuse("its metadata is too large");
      if (
        subject === "record" &&
        (!old || isPadded || !isSameRecord(object!, old)) &&
        !(await mayWriteHistory(request))
      )
        throw refuse("only the cluster writes the history of releases");
    },
  };
}

/** Owners may change, and finalizers may be removed. */
function isSameRecord(next: KubeObject, old: KubeObject): boolean {
  const contentOf = ({ metadata: { labels, annotations }, ...rest }: KubeObject) => ({ ...rest, labels, annotations });
  const { finalizers = [] } = next.metadata;
  return (
    equalJson(contentOf(next), contentOf(old)) && finalizers.every((each) => old.metadata.finalizers?.includes(each))
  );
}

/** A removed entry keeps a stamp, because removing a variable changes a deployment too. */
function stampEntries(object: Draft<Secret>, old: Draft<Secret> | undefined, stamp: string): void {
  const entriesOf = (each: Draft<Secret> | undefined): ReadonlyMap<string, string> =>
    new Map(
      object.kind === "Secret"
        ? Object.entries(each?.data ?? {})
        : sourcesIn(each).map(([key, value]) => [key, JSON.stringify(value)]),
    );
  const before = entriesOf(old);
  const after = entriesOf(object);
  const changed = new Set([...before.keys(), ...after.keys()].filter((key) => before.get(key) !== after.get(key)));
  const stamps = [
    ...Object.entries(stampsOf(old)).filter(([key]) => !changed.has(key)),
    ...Array.from(changed, (key) => [key, stamp]),
  ];
  if (stamps.length === 0) delete object.metadata.annotations?.[stampsAnnotation];
  else
    object.metadata.annotations = {
      ...object.metadata.annotations,
      [stampsAnnotation]: JSON.stringify(Object.fromEntries(stamps.slice(-stampsMax))),
    };
}
