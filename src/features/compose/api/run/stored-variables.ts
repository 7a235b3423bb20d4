/** Keeps a project's variables in a Secret, so that its users need no `.env`. */
import { ensureNamespace, ignoreAlreadyExists, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { decodeSecretText, encodeSecretText } from "#api/application/index.ts";
import { mapValues } from "#lib/base/index.ts";
import { stampsOf } from "#features/releases/api/index.ts";
import type { LoadedProject } from "../load/load-project.ts";
import { ComposeError } from "../diagnostics.ts";
import { selectsProject } from "../load/variable-origins.ts";
import type { StringMapping } from "../model.ts";
import { composeLabels, projectLabel } from "../names.ts";
import type { ProjectHandle } from "./observer.ts";
import { releaseContextOf } from "./application.ts";

const { secrets } = resourceReferences;

/** Rejects if the user may not read Secrets, because the variables are then unknown. */
export async function readStoredVariables(handle: ProjectHandle): Promise<StringMapping> {
  return mapValues((await readSecret(handle))?.data, (value) => decodeSecretText(value));
}

/** Loads a project with its stored variables, and notes who had set each of them. */
export async function loadWithStoredVariables<T extends LoadedProject>(
  handle: ProjectHandle,
  load: (stored: StringMapping) => T,
): Promise<T> {
  const secret = await readSecret(handle);
  const variableAuthors = { ...mapValues(secret?.data, () => ""), ...stampsOf(secret) };
  return { ...load(mapValues(secret?.data, (value) => decodeSecretText(value))), variableAuthors };
}

/**
 * Applies all changes in one patch, which leaves other variables as they are. A null value removes the variable.
 *
 * @throws ComposeError if a name cannot be stored
 */
export async function changeStoredVariables(
  handle: ProjectHandle,
  changes: Readonly<Record<string, string | null>>,
): Promise<void> {
  const { client, project } = handle;
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) continue;
    // The text may be a misplaced value, so it is not repeated.
    if (!/^\w[\w.-]*$/.test(name))
      throw new ComposeError("a variable's name may contain only letters, digits, _, . and -");
    if (selectsProject(name))
      throw new ComposeError(
        `${name} selects the project or its services, so it cannot be stored; set it in your shell or .env`,
      );
    if (value.includes("\0")) throw new ComposeError(`${name} contains a NUL byte; mount binary data as a secret file`);
  }
  if ((await readSecret(handle)) === undefined) {
    await ensureNamespace(handle);
    const labels = { [composeLabels.variablesOf]: projectLabel(project) };
    await ignoreAlreadyExists(client.create(secrets, { metadata: { ...secretNameOf(handle), labels } }));
  }
  const data = mapValues(changes, (value) => (value === null ? null : encodeSecretText(value)));
  await client.patch(secrets, secretNameOf(handle), { data }, { type: "merge" });
}

const secretNameOf = (handle: ProjectHandle) => ({
  namespace: handle.namespace,
  name: `${releaseContextOf(handle).application}.env`,
});

async function readSecret(handle: ProjectHandle): Promise<Secret | undefined> {
  const secret = await undefinedIfNotFound(handle.client.get(secrets, secretNameOf(handle)));
  if (secret === undefined || secret.metadata.labels?.[composeLabels.variablesOf] === projectLabel(handle.project))
    return secret;
  throw new ComposeError(
    `the namespace ${handle.namespace} has a Secret/${secret.metadata.name} that is not part of this project; choose another name with -p`,
  );
}
