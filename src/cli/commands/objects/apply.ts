/**
 * `agent apply`. As in kubectl, the client compares the last applied, the live and the new object, and sends a
 * strategic merge patch. With --server-side, the server merges the fields and tracks their managers.
 */
import type { DiscoveredResource } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { manifestFlags, readManifests } from "../../arguments/manifests.ts";
import { applyManifestObject, type ApplySettings, validateFlag } from "../../changes/apply-object.ts";
import { watchObjectState, withOptionalTimeout } from "../../connection/follow.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { tryEach, UsageError } from "../../errors.ts";
import { toKubeList } from "../../output/format.ts";
import { createResultPrinter, resultOutputFlag } from "../../output/result-printer.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { printWarning } from "../../terminal/progress.ts";
import { viewLastAppliedCommand } from "./view-last-applied.ts";
import { type WaitForCondition, isWaitConditionMet } from "./wait.ts";

const syntax = defineCommand("apply", "create or update objects from files")
  .with(manifestFlags)
  .option("-l, --selector <selector>", "apply only the objects with these labels")
  .with(validateFlag)
  .dryRuns()
  .option("--server-side", "use server-side apply, which detects field ownership conflicts")
  .option("--force-conflicts", "with --server-side: take over fields that other managers own")
  .option("--field-manager <name>", "name of the field manager")
  .with(resultOutputFlag)
  .kubectlConnected()
  .examples("agent apply -f examples/web.yaml", "cat web.yaml | agent apply -f - --dry-run=server");

type Options = OptionsOf<typeof syntax, keyof ApplySettings | "recursive">;

export const applyCommand = syntax.runs("destructive", apply, [viewLastAppliedCommand]);

const definitions = "customresourcedefinitions";
const servedWithinMs = 10_000;

/** Continues past objects that fail, and reports all errors at the end. */
async function apply(io: Io, options: Options): Promise<void> {
  const manifests = await readManifests(io, options);
  if (manifests.length === 0)
    throw new UsageError(`no manifest has the labels ${options.selector}; check the selector`);
  const print = await createResultPrinter(io, options);
  const session = await openSession(io, options);
  const kinds = new Kinds(io, session);
  const warn = (text: string) => printWarning(io, text);

  // Formats that show data print all objects as one list.
  const listed: KubeObject[] = [];
  try {
    await tryEach(manifests, async (manifest) => {
      const resource = await kinds.resourceOf(manifest);
      const { object, outcome } = await applyManifestObject(session, resource, manifest, options, warn);
      if (resource.plural === definitions) kinds.isDefined(resource, object.metadata.name ?? "");
      const result = { ...object, apiVersion: manifest.apiVersion, kind: manifest.kind };
      if ((options.output ?? "name") === "name") print(result, outcome);
      else listed.push(result);
    });
  } finally {
    const [first, second] = listed;
    if (first) print(second ? { ...toKubeList(listed), metadata: {} } : first, undefined);
  }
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
