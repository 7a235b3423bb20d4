/**
 * `agent apply`. As in kubectl, the client compares the last applied, the live and the new object, and sends a
 * strategic merge patch. With --server-side, the server merges the fields and tracks their managers.
 */
import type { DiscoveredResource } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { readManifests } from "../../arguments/manifests.ts";
import { applyManifestObject, type ApplySettings } from "../../changes/apply-object.ts";
import { watchObjectState, withOptionalTimeout } from "../../connection/follow.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { throwIfAnyErrors, UsageError } from "../../errors.ts";
import { dryRunNote, formatList, formatObject, isDataFormat, kindAndNameOf } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { type WaitForCondition, isWaitConditionMet } from "./wait.ts";

const syntax = defineCommand("apply", "create or update objects from files")
  .repeatable("-f, --filename <file>", "file, directory, URL, or - for standard input; repeatable")
  .option("-R, --recursive", "read directories recursively")
  .dryRuns()
  .option("--server-side", "use server-side apply, which detects field ownership conflicts")
  .option("--force-conflicts", "with --server-side: take over fields that other managers own")
  .option("--field-manager <name>", "name of the field manager")
  .outputs("json", "yaml", "name")
  .connected()
  .examples("agent apply -f examples/web.yaml", "cat web.yaml | agent apply -f - --dry-run");

type Options = OptionsOf<typeof syntax, keyof ApplySettings | "recursive">;

export const applyCommand = syntax.runs(apply);

const definitions = "customresourcedefinitions";
const servedWithinMs = 10_000;

/** Continues past objects that fail, and reports all errors at the end. */
async function apply(io: Io, options: Options): Promise<void> {
  if (options.filename.length === 0)
    throw new UsageError("specify what to apply: -f FILE, -f DIRECTORY, -f URL, or -f -");
  const manifests = await readManifests(io, options);
  const session = await openSession(io, options);
  const kinds = new Kinds(io, session);
  const results: KubeObject[] = [];
  const errors: unknown[] = [];
  for (const manifest of manifests) {
    try {
      const resource = await kinds.resourceOf(manifest);
      const { object, outcome } = await applyManifestObject(session, resource, manifest, options);
      if (resource.plural === definitions) kinds.isDefined(resource, object.metadata.name ?? "");
      results.push({ ...object, apiVersion: manifest.apiVersion ?? "", kind: manifest.kind ?? "" });
      const name = kindAndNameOf({ ...manifest, metadata: object.metadata });
      if (options.output === "name") io.out(`${name}\n`);
      else if (!isDataFormat(options.output)) io.out(`${name} ${outcome}${dryRunNote(options.dryRun)}\n`);
    } catch (error) {
      errors.push(error);
    }
  }
  if (isDataFormat(options.output) && results.length > 0) {
    const [only, ...more] = results;
    io.out(only && more.length === 0 ? formatObject(only, options.output) : formatList(results, options.output));
  }
  throwIfAnyErrors(errors);
}

/** Maps kinds to resources, including kinds whose CRD is in the same set of files. */
class Kinds {
  readonly #io: Io;
  readonly #session: Session;
  #defined: { readonly resource: DiscoveredResource; readonly name: string }[] = [];

  constructor(io: Io, session: Session) {
    this.#io = io;
    this.#session = session;
  }

  isDefined(resource: DiscoveredResource, name: string): void {
    this.#defined.push({ resource, name });
  }

  async resourceOf({ apiVersion = "", kind = "" }: KubeObject): Promise<DiscoveredResource> {
    const known = await this.#session.catalogue();
    if (this.#defined.length === 0 || known.hasKind(apiVersion, kind)) return known.forKind(apiVersion, kind);
    const signal = withOptionalTimeout(this.#io.signal, servedWithinMs);
    for (const { resource, name } of this.#defined.splice(0)) {
      for await (const definition of watchObjectState(this.#session, resource, { name }, signal)) {
        if (!definition || isWaitConditionMet(established, definition)) break;
      }
    }
    this.#session.forgetCatalogue();
    return (await this.#session.catalogue()).forKind(apiVersion, kind);
  }
}

const established: WaitForCondition = { type: "condition", condition: "Established", value: "True" };
