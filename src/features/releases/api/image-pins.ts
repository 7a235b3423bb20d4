/**
 * Resolves an application's image names to digests (docs/internals/images.md#resolving-names-for-a-deployment). A name
 * keeps the digest of the last release, unless it has been built, loaded or pulled since.
 */
import * as v from "valibot";
import { listLoadedImages, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  digestReferenceOf,
  imagePathOf,
  imageRepositoryOf,
  isDigestReference,
  isReason,
  loadedAtAnnotation,
  type LoadedImage,
  namespaceImagePrefix,
  parseTime,
  pinnedDigestOf,
  qualifyImageName,
} from "#api/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { dictionary, type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { errorMessage, getKey } from "#lib/base/index.ts";
import { type ReleaseContext, ReleaseError } from "./context.ts";
import { deletePullPods, pullOnNode, type PullOptions, type PullOutcome } from "./pull-pod.ts";
import type { ReleaseSource } from "./release.ts";
import { stampsOf } from "./stamps.ts";

const { configMaps } = resourceReferences;

const pinSchema = v.object({
  /** `NAME[:TAG]@DIGEST`. */
  reference: v.string(),
  /** Whether the digest came from a registry. */
  isPulled: v.optional(v.boolean()),
  /** When the name had last been built or loaded. Any other time means that the cluster has a new image for it. */
  loadedMs: v.optional(v.number()),
});
type Pin = Infer<typeof pinSchema>;

/** The least recently changed names are forgotten first. */
const pinsMax = 500;
const pinsSuffix = ".images";

type Application = Pick<ReleaseContext, "namespace" | "application">;

export const pinsNameOf = ({ namespace, application }: Application) => ({ namespace, name: application + pinsSuffix });

/** Returns the name under which the cluster stores an application's build of the image `name`. */
export const builtImageNameOf = ({ namespace, application }: Application, name: string): string =>
  `${namespaceImagePrefix(namespace)}${application}/${imagePathOf(qualifyImageName(name))}`;

/** Returns the entries of a reference by digest, one or more for each architecture. */
export const entriesByDigest = (images: readonly LoadedImage[], reference: string): readonly LoadedImage[] =>
  images.filter(({ spec }) => digestReferenceOf(spec) === qualifyImageName(reference));

const loadedMsOf = (entries: readonly LoadedImage[]): number =>
  Math.max(0, ...entries.map(({ metadata }) => parseTime(metadata.annotations?.[loadedAtAnnotation]) ?? 0));

const digestIn = (reference: string | undefined): string | undefined => reference?.split("@")[1];

const idsOf = (entries: readonly LoadedImage[]): string =>
  [...new Set(entries.map(({ spec }) => spec.id))].sort().join();

/** `builtMs` makes each build a change, which the API server stamps. */
type BuildSource = Pick<ReleaseSource, "commit" | "subject"> & { readonly builtMs?: number | undefined };

const sourcesSchema = dictionary(
  v.object({ commit: v.optional(v.string()), subject: v.optional(v.string()), builtMs: v.optional(v.number()) }),
);
export const sourcesIn = (stored: Pick<ConfigMap, "data"> | undefined) =>
  Object.entries(tryDecodeJson(sourcesSchema, stored?.data?.["sources"]) ?? {});

function pinsIn(stored: ConfigMap | undefined): readonly (readonly [string, Pin])[] {
  const pins = stored ? tryDecodeJson(dictionary(pinSchema), stored.data?.["pins"]) : {};
  if (pins) return Object.entries(pins);
  const { namespace, name } = stored!.metadata;
  throw new ReleaseError(
    `the recorded image digests are damaged; to discard them, run "agent delete configmap -n ${namespace} ${name}"`,
  );
}

export class ImagePins {
  readonly #application: Application;
  readonly #images: readonly LoadedImage[];
  /** Both are keyed by fully qualified name. */
  readonly #pins: Map<string, Pin>;
  /** The fully qualified names that the application builds. No other name is looked up among its builds. */
  readonly #builtNames: readonly string[];
  readonly #builds = new Map<string, string>();
  /** By digest. */
  readonly #sources: Map<string, BuildSource>;
  /** The names and digests that are still to be saved. */
  readonly #changed = new Set<string>();
  #stored: ConfigMap | undefined;

  constructor(
    application: Application,
    images: readonly LoadedImage[],
    stored: ConfigMap | undefined,
    builtNames: readonly string[] = [],
  ) {
    this.#builtNames = builtNames.map(qualifyImageName);
    this.#application = application;
    this.#images = images;
    this.#stored = stored;
    this.#pins = new Map(pinsIn(stored));
    this.#sources = new Map(sourcesIn(stored));
  }

  /** Needs only permissions in the namespace, and gives every user the same result. */
  static async read(context: ReleaseContext, builtNames?: readonly string[]): Promise<ImagePins> {
    const { client, namespace } = context;
    const [images, stored] = await Promise.all([
      listLoadedImages(client, namespace),
      undefinedIfNotFound(client.get(configMaps, pinsNameOf(context))),
    ]);
    return new ImagePins(context, images, stored, builtNames);
  }

  /** For an application whose builds were unknown when its images were read. */
  withBuiltNames(builtNames: readonly string[]): ImagePins {
    return new ImagePins(this.#application, this.#images, this.#stored, builtNames);
  }

  /** Resolves `name` to the caller's own build, even if a concurrent build or load has moved the tag since. */
  useBuild(name: string, digest: string, { commit, subject, builtMs }: BuildSource = {}): void {
    this.#builds.set(qualifyImageName(name), `${builtImageNameOf(this.#application, name)}@${digest}`);
    const resolved = digestIn(this.resolve(name))!;
    this.#sources.set(resolved, { commit, subject, builtMs });
    this.#changed.add(resolved);
  }

  /** Returns from which commit and by whom the image was built, as far as known, or undefined if it is no build. */
  sourceOf(name: string): (BuildSource & { readonly stamp: string }) | undefined {
    const [tag, digest = ""] = this.resolve(name).split("@");
    const source = this.#sources.get(digest);
    const stamp = (source && getKey(stampsOf(this.#stored), digest)) ?? digest;
    return tag === builtImageNameOf(this.#application, name) ? { ...source, stamp } : undefined;
  }

  /** Returns `NAME[:TAG]@DIGEST`, or `name` itself if its digest is not known. */
  resolve(name: string): string {
    if (isDigestReference(name)) return name;
    const pin = this.#pinOf(name);
    const pinned = pin ? entriesByDigest(this.#images, pin.reference) : [];
    const built = this.#builds.get(qualifyImageName(name));
    const loaded = built ? undefined : this.#newestOf(name);
    const newest = built ?? loaded?.reference;
    const isUsable = pin && (pin.isPulled || pinned.length > 0);
    if (isUsable && (newest === undefined || (loaded && loaded.loadedMs === pin.loadedMs))) return pin.reference;
    if (newest === undefined) return name;
    // Different tools give the same image different manifests.
    const isSame =
      pinned.length > 0 &&
      pinned.every(({ status }) => status.isAvailable) &&
      idsOf(pinned) === idsOf(entriesByDigest(this.#images, newest));
    return isSame ? pin!.reference : newest;
  }

  /** Returns the value of `imageIdsAnnotation` for a result of `resolve`, if it needs one. */
  unpinnedIdsOf(reference: string): string | undefined {
    return isDigestReference(reference) ? undefined : idsOf(this.#entriesOf(reference)) || undefined;
  }

  /** Reports whether the cluster itself stores the image, as a build or a loaded image. */
  isLoaded(name: string): boolean {
    return (
      this.#builds.has(qualifyImageName(name)) ||
      this.#newestOf(name) !== undefined ||
      entriesByDigest(this.#images, this.resolve(name)).length > 0
    );
  }

  /** Returns false if an image was loaded under exactly this name, which nodes then never pull. */
  isPullable(name: string): boolean {
    return this.#entriesOf(name).length === 0;
  }

  #entriesOf(name: string): readonly LoadedImage[] {
    const reference = qualifyImageName(name);
    return this.#images.filter(({ spec }) => spec.reference === reference);
  }

  /** Anyone who may edit the namespace can write a pin, so it must not lead to an image of another name. */
  #pinOf(name: string): Pin | undefined {
    const key = qualifyImageName(name);
    const pin = this.#pins.get(key);
    const tags = [key, ...(this.#builtNames.includes(key) ? [builtImageNameOf(this.#application, name)] : [])];
    return pin && tags.includes(qualifyImageName(pin.reference.split("@")[0])) ? pin : undefined;
  }

  /** Returns the later of the name's build and load. The reference has no digest if each architecture has its own. */
  #newestOf(name: string): { readonly reference: string; readonly loadedMs: number } | undefined {
    const builtName = builtImageNameOf(this.#application, name);
    const built = this.#builtNames.includes(qualifyImageName(name)) ? this.#entriesOf(builtName) : [];
    const loaded = this.#entriesOf(name);
    // A compromised worker must not be able to replace a build.
    const isBuilt = loadedMsOf(built) > loadedMsOf(loaded.filter(({ spec }) => spec.nodeRole === "server"));
    const [tag, entries] = isBuilt ? [builtName, built] : [name, loaded];
    const [digest, ...others] = new Set(entries.map(({ spec }) => pinnedDigestOf(spec)));
    if (digest === undefined) return undefined;
    return { reference: others.length === 0 ? `${tag}@${digest}` : tag, loadedMs: loadedMsOf(entries) };
  }

  /**
   * Has a node obtain the image, and pins a registry image that has no digest yet, or warns. With the policy `Always`,
   * the registry's current digest replaces the recorded one.
   */
  async pull(context: ReleaseContext, name: string, options: PullOptions = {}): Promise<PullOutcome> {
    const isUpdate = options.policy === "Always" && this.isPullable(name);
    const image = isUpdate ? name : this.resolve(name);
    const outcome = await pullOnNode(context, image, { ...options, isLoaded: this.isLoaded(name) });
    const ownedName = namespaceImagePrefix(this.#application.namespace) + imagePathOf(qualifyImageName(name));
    if (!this.isLoaded(name) && this.#entriesOf(ownedName).length > 0) {
      const hint = `To run the namespace's own image, use its full name: ${ownedName}`;
      if (outcome.type === "failed") return { ...outcome, message: `${outcome.message}\n${hint}` };
      context.warn(`${name} refers to an image in a registry. ${hint}`);
    }
    if (outcome.type === "failed" || isDigestReference(image) || (isUpdate && outcome.type === "unchecked"))
      return outcome;
    const problem =
      !isUpdate && this.isLoaded(name)
        ? "it was loaded separately for each architecture; push one multi-platform image instead"
        : await findDigestProblem(context, name, outcome, options);
    if (problem === undefined && outcome.type === "pulled") {
      this.#set(name, {
        reference: `${name}@${outcome.digest}`,
        isPulled: true,
        loadedMs: this.#newestOf(name)?.loadedMs,
      });
    } else
      context.warn(
        `rollback is unavailable for ${name}, and a restart can change its code, because it cannot be pinned to a digest: ${problem}`,
      );
    return outcome;
  }

  #set(name: string, pin: Pin): void {
    const key = qualifyImageName(name);
    if (JSON.stringify(this.#pins.get(key)) === JSON.stringify(pin)) return;
    this.#pins.set(key, pin);
    this.#changed.add(key);
  }

  /**
   * Records the images of a restored release, so that the next deployment keeps them. A build or load that has never
   * been deployed still counts as new.
   */
  async rollBack(context: ReleaseContext, references: readonly string[]): Promise<void> {
    for (const [name, pin] of new Map(this.#pins)) {
      const tags = [name, builtImageNameOf(this.#application, name)];
      const reference = references.find(
        (each) => isDigestReference(each) && tags.includes(qualifyImageName(each.split("@")[0])),
      );
      if (reference)
        this.#set(name, { ...pin, reference, isPulled: entriesByDigest(this.#images, reference).length === 0 });
    }
    await this.save(context);
  }

  /** Records the pulled digests, and those that `names` resolve to. */
  async save(context: ReleaseContext, names: readonly string[] = []): Promise<void> {
    for (const name of names) {
      const reference = this.resolve(name);
      const pin = this.#pinOf(name);
      const newest = this.#newestOf(name);
      // A colleague's build may have moved the tag since the caller's, and is then still new.
      const isOvertaken =
        this.#builds.has(qualifyImageName(name)) && newest?.reference !== this.#builds.get(qualifyImageName(name));
      const loadedMs = isOvertaken ? undefined : newest?.loadedMs;
      if (reference !== name && this.isLoaded(name))
        this.#set(name, { ...(reference === pin?.reference && pin), reference, loadedMs });
    }
    const metadata = pinsNameOf(context);
    // Another command may be saving other names.
    while (this.#changed.size > 0) {
      const stored = this.#stored;
      const merged = <T>(theirs: readonly (readonly [string, T])[], ours: ReadonlyMap<string, T>): string => {
        const entries = [
          ...theirs.filter(([key]) => !this.#changed.has(key)),
          ...[...ours].filter(([key]) => this.#changed.has(key)),
        ];
        return JSON.stringify(Object.fromEntries(entries.slice(-pinsMax)));
      };
      const data = { pins: merged(pinsIn(stored), this.#pins), sources: merged(sourcesIn(stored), this.#sources) };
      try {
        this.#stored = await (stored
          ? context.client.update(configMaps, { ...stored, data })
          : context.client.create(configMaps, { metadata, data }));
        this.#changed.clear();
      } catch (error) {
        if (!isReason(error, "Conflict", "AlreadyExists", stored ? "NotFound" : "Conflict")) throw error;
        this.#stored = await undefinedIfNotFound(context.client.get(configMaps, metadata));
      }
    }
  }
}

/** Returns why other nodes could not obtain the image by the digest that one node has reported. */
async function findDigestProblem(
  context: ReleaseContext,
  name: string,
  outcome: PullOutcome,
  options: PullOptions,
): Promise<string | undefined> {
  if (outcome.type !== "pulled") return outcome.message;
  const local = "it exists only in a node's container runtime; push it to a registry";
  if (outcome.digest === undefined) return local;
  if (!outcome.mayBeLocal || options.policy === "Always") return undefined;
  if (options.podSpec?.containers[0]?.imagePullPolicy === "Never") return local;
  const check = await pullOnNode(context, `${name}@${outcome.digest}`, { ...options, policy: "Always" });
  return check.type === "pulled" ? undefined : `its registry did not confirm the digest: ${check.message}`;
}

/**
 * Returns the reference by digest for an application with a single image.
 *
 * @throws ReleaseError if the image cannot be pulled
 */
export async function pinImage(context: ReleaseContext, name: string, options: PullOptions = {}): Promise<string> {
  const pins = await ImagePins.read(context);
  await deletePullPods(context);
  const isUpdate = options.policy === "Always";
  if (isUpdate || !isDigestReference(pins.resolve(name))) {
    const outcome = await pins.pull(context, name, options);
    if (outcome.type === "failed" || (isUpdate && outcome.type === "unchecked"))
      throw new ReleaseError(
        `cannot pull ${name}: ${outcome.message}\nNothing was changed. Check the name, or load the image with "agent image load".`,
      );
  }
  await pins.save(context, [name]);
  return pins.resolve(name);
}

/**
 * Records a pull of `name` for every application that has pinned it from its registry, and returns those applications.
 *
 * @param repoDigests the pulled image's references by digest
 */
export async function updatePulledPins(
  context: Pick<ReleaseContext, "client" | "warn">,
  name: string,
  repoDigests: readonly string[],
): Promise<readonly string[]> {
  const { client, warn } = context;
  const key = qualifyImageName(name);
  const digests = repoDigests.filter((each) => imageRepositoryOf(each) === imageRepositoryOf(key)).map(digestIn);
  if (digests.length === 0) return [];
  const updated: string[] = [];
  const { items } = await client.list(configMaps, { metadataOnly: true });
  for (const { metadata } of items.filter((each) => each.metadata.name.endsWith(pinsSuffix))) {
    const stored = await undefinedIfNotFound(
      client.get(configMaps, { namespace: metadata.namespace, name: metadata.name }),
    );
    const pins = tryDecodeJson(dictionary(pinSchema), stored?.data?.["pins"]);
    const pin = pins?.[key];
    if (!stored || !pin?.isPulled || digests.includes(digestIn(pin.reference))) continue;
    const application = `${metadata.namespace}/${metadata.name.slice(0, -pinsSuffix.length)}`;
    const reference = `${pin.reference.split("@")[0]}@${digests.at(-1)}`;
    const data = { ...stored.data, pins: JSON.stringify({ ...pins, [key]: { ...pin, reference } }) };
    await client.update(configMaps, { ...stored, data }).then(
      () => updated.push(application),
      (error: unknown) => warn(`${application} keeps its recorded digest: ${errorMessage(error)}`),
    );
  }
  return updated;
}
