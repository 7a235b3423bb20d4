/**
 * Keeps a pasted Compose file in the cluster, so that it can be edited later. The file and its variables may contain
 * credentials, so they are stored in a Secret. It has the project label, so `down` deletes it.
 */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import type { Draft } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { decodeSecretText, encodeSecretText } from "#api/application/index.ts";
import { getKey } from "#lib/base/index.ts";
import type { Workload } from "../api/convert/workload.ts";
import { composeLabels, toDnsLabel, projectLabel, composeServiceOf } from "../api/names.ts";
import { ComposeError } from "../api/diagnostics.ts";
import { revisionOf } from "../api/run/conditions.ts";
import type { ProjectHandle } from "../api/run/observer.ts";
import { serviceTemplateOf } from "../api/convert/pod-template.ts";

export interface ComposeSource {
  readonly file: string;
  /** In `.env` format. */
  readonly variables: string;
}

export interface StoredComposeFile extends ComposeSource {
  /** The project name that the file was deployed with. */
  readonly name: string;
  /** The version that this one replaced. */
  readonly previous: ComposeSource | undefined;
  /** The `projectFingerprintOf` the project's workloads right after the file was deployed. */
  readonly fingerprint: string;
  readonly resourceVersion: string | undefined;
}

/** Two versions must fit in a Secret of 1 MiB. */
export const sourceBytesMax = 400_000;

/** No object of a service has a dot in its name. */
const secretNameOf = ({ project }: ProjectHandle): string => `${toDnsLabel(projectLabel(project))}.compose-file`;

/**
 * Returns undefined if the project was not deployed from the dashboard.
 *
 * @throws ComposeError if a Secret that is not part of the project has the name
 */
export async function readStoredFile(handle: ProjectHandle): Promise<StoredComposeFile | undefined> {
  const { client, project, namespace } = handle;
  const name = secretNameOf(handle);
  const secret = await undefinedIfNotFound(client.get(resourceReferences.secrets, { namespace, name }));
  if (secret === undefined) return undefined;
  const { metadata, data = {} } = secret;
  if (metadata.labels?.[composeLabels.project] !== projectLabel(project))
    throw new ComposeError(`the namespace ${namespace} has a Secret/${name} that is not part of this project`);
  const textOf = (key: string) => decodeSecretText(getKey(data, key));
  const sourceAt = (prefix: string) => ({ file: textOf(`${prefix}compose.yaml`), variables: textOf(`${prefix}env`) });
  return {
    ...sourceAt(""),
    name: textOf("name"),
    previous: data["previous.compose.yaml"] ? sourceAt("previous.") : undefined,
    fingerprint: textOf("fingerprint"),
    resourceVersion: metadata.resourceVersion,
  };
}

export function storedFileSecretOf(
  handle: ProjectHandle,
  { file, variables, fingerprint }: ComposeSource & Pick<StoredComposeFile, "fingerprint">,
  replaced: StoredComposeFile | undefined,
): Draft<Secret> {
  const { project } = handle;
  const previous = replaced?.file === file && replaced.variables === variables ? replaced.previous : replaced;
  const texts = {
    name: project,
    fingerprint,
    "compose.yaml": file,
    env: variables,
    ...(previous && { "previous.compose.yaml": previous.file, "previous.env": previous.variables }),
  };
  const labels = { [composeLabels.project]: projectLabel(project) };
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: secretNameOf(handle), labels },
    data: Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, encodeSecretText(text)])),
  };
}

/** Changes when a service is added, removed, updated or rolled back, but not when it is restarted, stopped or scaled. */
export const projectFingerprintOf = (workloads: readonly Workload[]): string =>
  workloads
    .map((each) => `${composeServiceOf(each)}=${revisionOf(serviceTemplateOf(each))}`)
    .sort()
    .join("\n");
