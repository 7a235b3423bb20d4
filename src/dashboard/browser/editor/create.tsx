/** Creates objects from YAML with server-side apply. Existing objects are updated, and the review shows the diff. */
import { useEffect, useState } from "preact/hooks";
import { collectionPath } from "#api/client/index.ts";
import { groupVersion, type KubeObject } from "#api/index.ts";
import { equalJson } from "#lib/base/index.ts";
import { objectApiPath, type Resource } from "../../model/resources.ts";
import { Page } from "../components/basics.tsx";
import { contentOf, readCurrent } from "../object/writes.ts";
import { create, patch, type WriteOptions } from "../state/api.ts";
import { discover, resourceForKind, findResourceByName } from "../state/discovery.ts";
import { showToast } from "../state/messages.ts";
import { navigateAfterSaving, hrefOf, namespace, pageRefOf, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { type ManifestChangePlan, ManifestEditor } from "./manifest-editor.tsx";

/** The URL's filter parameter may name a resource to prefill. */
export function CreateObjectPage() {
  const [typed, setTyped] = useState<string | undefined>(undefined);
  const resource = findResourceByName(route.value.filter);
  const skeleton = resource
    ? `apiVersion: ${groupVersion(resource)}\nkind: ${resource.kind}\nmetadata:\n  name: \n`
    : "";
  useEffect(() => void discover(), []);
  return (
    <Page title={t.createFromYaml} isFull>
      <ManifestEditor text={typed ?? skeleton} isChanged={Boolean(typed)} onChange={setTyped} plan={plan} />
    </Page>
  );
}

interface Target {
  readonly resource: Resource;
  readonly object: KubeObject;
}

async function plan(objects: readonly KubeObject[]): Promise<ManifestChangePlan> {
  const targets = objects.map(targetOf);
  const present = await Promise.all(targets.map(read));
  const isNew = (name: string | undefined) =>
    targets.some(
      ({ object: { kind, metadata } }, at) => kind === "Namespace" && metadata.name === name && !present[at],
    );
  // The server cannot dry-run an object whose namespace is created in the same batch.
  const untried = targets.filter(({ object }) => isNew(object.metadata.namespace));
  const after = await Promise.all(
    targets.map((each) => (untried.includes(each) ? each.object : write(each, { isDryRun: true }))),
  );
  const apply = async () => {
    const newest = await Promise.all(targets.map(read));
    if (!newest.every((each, at) => equalJson(each && contentOf(each), present[at] && contentOf(present[at]))))
      throw new Error(t.changedSinceReview);
    const written: KubeObject[] = [];
    for (const target of targets) written.push(await write(target, {}));
    showToast(t.applied(written.length));
    navigateAfterSaving(hrefOf(pageRefOf(targets.at(-1)!.resource, written.at(-1)!.metadata)));
  };
  return {
    before: present.filter((each) => each !== undefined),
    after,
    apply,
    warning: present.some(Boolean)
      ? t.updatesExisting(present.flatMap((each) => each?.metadata.name ?? []).join(", "))
      : undefined,
    note: untried.length > 0 ? t.untried(untried.length) : undefined,
  };
}

function targetOf(object: KubeObject): Target {
  const resource = resourceForKind(object);
  if (resource === undefined || groupVersion(resource) !== object.apiVersion)
    throw new Error(t.noSuchKind(`${object.kind} (${object.apiVersion})`));
  const own = resource.namespaced ? object.metadata.namespace || namespace.value || "default" : undefined;
  return { resource, object: { ...object, metadata: { ...object.metadata, namespace: own } } };
}

const read = async (target: Target): Promise<KubeObject | undefined> =>
  target.object.metadata.name ? readCurrent(target) : undefined;

/** Apply requires a name, so an object with `generateName` is created instead. */
function write({ resource, object }: Target, options: WriteOptions): Promise<KubeObject> {
  if (!object.metadata.name) return create(collectionPath(resource, object.metadata.namespace), object, options);
  return patch(objectApiPath(resource, object), { type: "apply", body: object }, options);
}
