/** `agent edit`: edits objects in an editor. It sends only the difference, so concurrent changes are preserved. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isReason, keyOf, type KubeObject, twoWayMerge, typeOfKind } from "#api/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { manifestFlags, parseManifest } from "../../arguments/manifests.ts";
import { type SelectedObject, singularObjectName } from "../../arguments/targets.ts";
import { objectsToPatch, readObject } from "../../changes/change-objects.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { describeError, UsageError } from "../../errors.ts";
import { formatObject } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand(
  "edit [resource...]",
  "edit objects in an editor",
  "Edit objects in $KUBE_EDITOR, $EDITOR or vi.",
)
  .with(manifestFlags)
  .option("-l, --selector <selector>", "edit the objects that match this label selector, one at a time")
  .choice("--subresource <name>", "status, scale or resize", ["status", "scale", "resize"])
  .option("--field-manager <name>", "name of the field manager")
  .outputs("yaml", "json")
  .kubectlConnected()
  .examples("agent edit deploy/web", "EDITOR=nano agent edit configmap web");

type Options = OptionsOf<typeof syntax, "selector" | "filename">;

export const editCommand = syntax.runs("destructive", edit);

const advice = "Edit the object, save the file, and close the editor. An unchanged or empty file cancels the edit.";

async function edit(io: Io, words: readonly string[], options: Options): Promise<void> {
  const session = await openSession(io, options);
  for (const chosen of await objectsToPatch(io, session, words, options)) await editOne(io, session, chosen, options);
}

/** Reopens the editor for as long as the object is invalid and the user keeps changing it. */
async function editOne(io: Io, session: Session, chosen: SelectedObject, options: Options): Promise<void> {
  const { output = "yaml" } = options;
  const shown = formatObject(await readObject(session, chosen, options.subresource), output);
  // The directory is private to this user, because the object may be a Secret.
  const directory = mkdtempSync(join(tmpdir(), "kubun-edit-"));
  const path = join(directory, `${chosen.resource.singular}.${output}`);
  const keep = (error: unknown) => {
    io.error(`A copy of your changes has been stored to ${JSON.stringify(path)}\n`);
    return error;
  };
  let text: string = shown;
  let mistake: unknown = undefined;
  for (;;) {
    const notes = [advice, ...(mistake === undefined ? [] : ["", ...describeError(mistake).split("\n")])];
    const hasNotes = output === "yaml" || mistake !== undefined;
    writeFileSync(path, (hasNotes ? notes.map((line) => `# ${line}\n`).join("") : "") + text);
    await runEditor(path).catch((error: unknown) => {
      if (mistake === undefined) rmSync(directory, { recursive: true });
      throw mistake === undefined ? error : keep(error);
    });
    const edited = readUserText(path).replace(/^(#.*\n)*/, "");
    if (mistake !== undefined && edited === text) throw keep(mistake);
    text = edited;
    try {
      const isChanged = text.trim() !== "" && (await save(session, chosen, { before: shown, after: text }, options));
      if (isChanged) io.out(`${singularObjectName(chosen)} edited\n`);
      else io.error("Edit cancelled, no changes made.\n");
      return rmSync(directory, { recursive: true });
    } catch (error) {
      if (!(error instanceof UsageError) && !isReason(error, "Invalid", "BadRequest")) throw keep(error);
      mistake = error;
    }
  }
}

/** Returns false if only the formatting changed. */
async function save(
  { client }: Session,
  { resource, name }: SelectedObject,
  texts: { readonly before: string; readonly after: string },
  { subresource, fieldManager = "kubectl-edit" }: Options,
): Promise<boolean> {
  const [before] = parseManifest("the object", texts.before);
  const [after, ...more] = parseManifest("the file", texts.after);
  if (after === undefined) return false;
  const identity = ({ apiVersion, kind, metadata }: KubeObject) => `${apiVersion} ${kind} ${keyOf({ metadata })}`;
  if (more.length > 0 || identity(after) !== identity(before!)) {
    throw new UsageError(
      'apiVersion, kind, namespace and name cannot change; use "agent apply" to create another object',
    );
  }
  const { contentType, patch } = twoWayMerge(
    before!,
    after,
    subresource === "scale" ? undefined : typeOfKind(resource)?.name,
  );
  if (Object.keys(patch).length === 0) return false;
  const type = contentType.includes("strategic") ? "strategic" : "merge";
  await client.patch(resource, name, patch, { type, subresource, fieldManager, fieldValidation: "Strict" });
  return true;
}

/** The editor variables may include arguments, as in `code --wait`. */
async function runEditor(path: string): Promise<void> {
  const isWindows = process.platform === "win32";
  const editor = process.env["KUBE_EDITOR"] || process.env["EDITOR"] || (isWindows ? "notepad" : "vi");
  const command = isWindows ? ["cmd", "/s", "/c", `"${editor} "${path}""`] : ["sh", "-c", `${editor} "$1"`, "sh", path];
  const child = Bun.spawn(command, { stdio: ["inherit", "inherit", "inherit"], windowsVerbatimArguments: true });
  const code = await child.exited;
  if (code !== 0)
    throw new UsageError(
      `the editor ${JSON.stringify(editor)} exited with code ${code}; set $EDITOR to use another one`,
    );
}
