/** Creates objects from YAML with server-side apply. Existing objects are updated, and the review shows the diff. */
import { useEffect, useState } from "preact/hooks";
import { collectionPath } from "#api/client/index.ts";
import { groupVersion, isReason, type KubeObject } from "#api/index.ts";
import type { Resource } from "../../model/resources.ts";
import { Page } from "../components/basics.tsx";
import { objectApiPath } from "../object/shared.tsx";
import { create, patch, requestJson, type WriteOptions } from "../state/api.ts";
import { discover, resourceForKind, findResourceByName } from "../state/discovery.ts";
import { showToast } from "../state/messages.ts";
import { navigateTo, hrefOf, namespace, pageRefOf, route } from "../state/navigation.ts";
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
    const written: KubeObject[] = [];
    for (const target of targets) written.push(await write(target, {}));
    showToast(t.applied(written.length));
    navigateTo(hrefOf(pageRefOf(targets.at(-1)!.resource, written.at(-1)!.metadata)));
  };
  return {
    before: present.filter((each) => each !== undefined),
    after,
    apply,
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

async function read({ resource, object }: Target): Promise<KubeObject | undefined> {
  if (!object.metadata.name) return undefined;
  return requestJson<KubeObject>(objectApiPath(resource, object)).catch((error: unknown) => {
    if (isReason(error, "NotFound")) return undefined;
    throw error;
  });
}

/** Apply requires a name, so an object with `generateName` is created instead. */
function write({ resource, object }: Target, options: WriteOptions): Promise<KubeObject> {
  if (!object.metadata.name) return create(collectionPath(resource, object.metadata.namespace), object, options);
  return patch(objectApiPath(resource, object), { type: "apply", body: object }, options);
}
