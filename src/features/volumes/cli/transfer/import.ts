import { createReadStream, existsSync, realpathSync, statSync } from "node:fs";
import { ensureNamespace, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  checkDns1123Subdomain,
  claimUsersOf,
  isConditionTrue,
  localVolumeAnnotations,
  storageBytes,
  tryParseQuantity,
} from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { describeSetAside } from "#cli/commands/index.ts";
import { openSession, type Session } from "#cli/connection/index.ts";
import {
  type Consent,
  defineCommand,
  type Io,
  type OptionsOf,
  type Plan,
  type Report,
  UsageError,
} from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { errorMessage, formatBytes, sleep } from "#lib/base/index.ts";
import { writeTar } from "#lib/tar/index.ts";
import { readDirectoryEntries, SkippedAttributes } from "#lib/tar/io.ts";
import { dockerVolumeNameOf, readDockerVolume } from "./docker-volume.ts";
import { mountVolume } from "./mounted-volume.ts";

const syntax = defineCommand(
  "import <claim> <source>",
  "copy a directory, archive or Docker volume to a claim",
  "Replace the files of a claim, which is created if it is missing. SOURCE is a directory, a tar archive with or " +
    "without gzip, - for an archive on standard input, or docker:VOLUME. Owners, modes, links, times and " +
    "extended attributes are kept. No pod may use the claim, and a failed import leaves its old files.",
)
  .option("--size <size>", "size of a new claim (default: 10Gi), or a larger size for an existing one")
  .option("--node <node>", "node for a new volume (default: the node of the namespace's other volumes)")
  .connected()
  .examples(
    "agent volume import -n shop pgdata docker:shop_pgdata",
    "agent volume import uploads ./uploads",
    "agent volume import uploads uploads.tar.gz --size 50Gi",
  );

type Options = OptionsOf<typeof syntax> & Consent;

export const volumeImportCommand = syntax.plans(planImport);

const { persistentVolumeClaims, pods } = resourceReferences;

async function planImport(io: Io, name: string, source: string, options: Options): Promise<Plan> {
  if (checkDns1123Subdomain(name).length > 0)
    throw new UsageError(
      `${JSON.stringify(name)} is not a claim name; for the Compose volume db_data in the project shop, write "-n shop db-data"`,
    );
  if (options.size !== undefined && !tryParseQuantity(options.size))
    throw new UsageError(`--size takes a size such as 50Gi, not ${JSON.stringify(options.size)}`);
  const session = await openSession(io, options);
  const { client, namespace } = session;
  const [user] = claimUsersOf((await client.list(pods, { namespace })).items, { namespace, name });
  if (user)
    throw new UsageError(
      `cannot import into ${name}: it is in use by the pod ${user.metadata.name}. Stop it first, with "agent compose stop" or "agent scale"`,
    );
  if (source !== "-" && dockerVolumeNameOf(source) === undefined && !existsSync(source))
    throw new UsageError(`${source} does not exist; for a Docker volume, write docker:${source}`);

  const { items } = await client.list(persistentVolumeClaims, { namespace });
  const found = items.find(({ metadata }) => metadata.name === name);
  if (found?.metadata.deletionTimestamp) throw new UsageError(`${name} is being deleted; try again when it is gone`);
  const isBound = Boolean(found?.spec.volumeName);
  if (isBound && options.node !== undefined && options.node !== nodeOf(found!))
    throw new UsageError(`${name} is already on another node; omit --node, or run "agent volume move" first`);
  // A pod can mount only volumes that are on the same node.
  const nodeName = isBound ? undefined : (options.node ?? items.map(nodeOf).find(Boolean));
  // Only a pod could find out whether the volume is empty, and a plan must not create one.
  const text = isBound
    ? `This replaces the files of the claim ${namespace}/${name} with ${source}. Its current files will be set aside.\n`
    : `This copies ${source} to a new volume for the claim ${namespace}/${name}.\n`;
  return {
    interaction: isBound ? "confirm" : "quiet",
    describe: () => ({ text, data: { namespace, claim: name, source, replaces: isBound } }),
    async apply(print) {
      const mayReplace = isBound || options.yes === true;
      print(await importVolume(io, session, { name, source, found, nodeName, mayReplace }, options));
    },
  };
}

interface Import {
  readonly name: string;
  readonly source: string;
  /** Undefined if the claim must be created. */
  readonly found: PersistentVolumeClaim | undefined;
  readonly nodeName: string | undefined;
  readonly mayReplace: boolean;
}

async function importVolume(io: Io, session: Session, request: Import, options: Options): Promise<Report> {
  const { name, source, found, nodeName, mayReplace } = request;
  const { namespace } = session;
  await using cleanup = new AsyncDisposableStack();
  const input = await openSource(io, source, cleanup);
  const claim = found ?? (await createClaim(io, session, name, options.size));
  if (found && options.size !== undefined) await expandClaim(io, session, found, options.size);
  const volume = cleanup.use(await mountVolume(io, options, session, { claim, nodeName }));
  try {
    let isEmpty = false;
    await volume.run("is-empty", {
      output: (bytes) => {
        isEmpty ||= new TextDecoder().decode(bytes) === "true\n";
      },
    });
    if (!isEmpty && !mayReplace) throw new Error("it was bound to a volume that has files; to replace them, add --yes");

    let setAside: string | undefined;
    const output = (line: Uint8Array) => {
      // The node is not trusted, and the user will paste this name into a shell.
      setAside ??= /^[a-z0-9.-]+(?=\n)/.exec(new TextDecoder().decode(line))?.[0];
    };
    const bytes = await volume.run(isEmpty ? "import" : "replace", { input, output });
    const kept = setAside ? describeSetAside(namespace, name, `${volume.nodeName}/${setAside}`) : "";
    const text = `persistentvolumeclaim/${name} imported (${formatBytes(bytes)}, namespace ${namespace}, node ${volume.nodeName})\n${kept}`;
    return { text, data: { namespace, claim: name, node: volume.nodeName, bytes, setAside } };
  } catch (error) {
    io.signal.throwIfAborted();
    throw new UsageError(
      `cannot import ${source} into ${name}: ${errorMessage(error)}\nAn incomplete import does not change the volume's files.`,
      { cause: error },
    );
  }
}

const nodeOf = ({ metadata }: PersistentVolumeClaim) => metadata.annotations?.["volume.kubernetes.io/selected-node"];

async function openSource(io: Io, source: string, cleanup: AsyncDisposableStack): Promise<AsyncIterable<Uint8Array>> {
  if (source === "-") return io.streamStdin();
  const dockerVolume = dockerVolumeNameOf(source);
  if (dockerVolume !== undefined) return readDockerVolume(dockerVolume, cleanup);
  if (!statSync(source).isDirectory())
    return { [Symbol.asyncIterator]: () => createReadStream(source)[Symbol.asyncIterator]() };
  return readDirectory(io, realpathSync(source));
}

async function* readDirectory(io: Io, path: string): AsyncIterable<Uint8Array> {
  const skipped = new SkippedAttributes();
  const onSkip = (name: string, attribute?: string): void => {
    if (attribute === undefined) io.error(`Warning: skipped the device, socket or named pipe ${oneLine(name)}\n`);
    else skipped.add(attribute);
  };
  yield* writeTar(readDirectoryEntries(path, onSkip, { readsAttributes: true }));
  const warning = skipped.describe();
  if (warning) io.error(`Warning: ${oneLine(warning)}\n`);
}

/** Creates the namespace too, as the project's first `up` would. */
async function createClaim(io: Io, { client, namespace }: Session, name: string, storage = "10Gi") {
  const create = () =>
    client.create(persistentVolumeClaims, {
      metadata: { namespace, name, annotations: { [localVolumeAnnotations.imported]: "true" } },
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } } },
    });
  const claim = await undefinedIfNotFound(create());
  if (claim) return claim;
  await ensureNamespace({ client, namespace, warn: (text) => io.error(`Warning: ${text}.\n`) });
  return create();
}

/** Waits until the PersistentVolume has the new size, which limits the import. */
async function expandClaim(io: Io, { client, namespace }: Session, claim: PersistentVolumeClaim, storage: string) {
  if (storageBytes({ storage }) <= storageBytes(claim.spec.resources?.requests)) return;
  const name = { namespace, name: claim.metadata.name };
  await client.patch(
    persistentVolumeClaims,
    name,
    { spec: { resources: { requests: { storage } } } },
    { type: "merge" },
  );
  for (const endMs = io.clock.monotonicMs() + 30_000; io.clock.monotonicMs() < endMs; await sleep(io.clock, 200)) {
    const { status } = await client.get(persistentVolumeClaims, name);
    if (
      storageBytes(status?.capacity) >= storageBytes({ storage }) ||
      isConditionTrue(status?.conditions, "FileSystemResizePending")
    )
      return;
  }
  throw new UsageError(
    `${name.name} has not grown to ${storage}; "agent describe -n ${namespace} pvc ${name.name}" shows why`,
  );
}
