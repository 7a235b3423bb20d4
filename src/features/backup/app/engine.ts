/** Gives the backup controllers access to this server's restic, store, encryption keys and images. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { recordKeysCopied } from "#apiserver/encryption/index.ts";
import { agentCommand, architecture } from "#app/config/index.ts";
import { diskReservesOf, readEncryptionKeyFile, readKeyFileText } from "#app/config/io.ts";
import { convertBackedUpObjects, hasOnlyUserPassword } from "#app/conversion/index.ts";
import { ClusterSnapshots, type ClusterSnapshotsOptions } from "#app/server/index.ts";
import type { NodeDialer } from "#cluster/reverse-tunnel/index.ts";
import { createDiskGuard, guardChunks } from "#lib/base/io.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import type { ImageCommands } from "#node/images/index.ts";
import { receiveFromSocket } from "#node/images/io.ts";
import { writeFileDurably } from "#store/cluster-snapshot/index.ts";
import { readCredentialRotation } from "#store/cluster/index.ts";
import { clusterRepository, snapshotContents } from "../api/backups.ts";
import { passwordRotationStep } from "../api/generations.ts";
import type { BackupEngine } from "../controllers/engine.ts";
import { createRestic, deriveClusterPassword, deriveNodePassword } from "../restic/io.ts";
import { keepForRecovery } from "./last-backup.ts";
import { stateFiles } from "./pending-restore.ts";

export interface BackupEngineOptions extends ClusterSnapshotsOptions {
  readonly clusterId: string;
  readonly administrator: Client;
  readonly nodeAuthorities: () => string;
  readonly dialer: NodeDialer;
  readonly images: ImageCommands | undefined;
}

export function createBackupEngine(options: BackupEngineOptions): BackupEngine {
  const { config, paths, clusterId, administrator, nodeAuthorities, dialer, images } = options;
  const directory = join(paths.backupWork, "leader");
  const staging = join(directory, "staging");
  // Clean up after a server that was killed.
  removeTreeSync(staging);
  const newDirectory = () => {
    const path = join(staging, crypto.randomUUID().slice(0, 8));
    mkdirSync(path, { recursive: true, mode: 0o700 });
    return { path, [Symbol.dispose]: () => removeTreeSync(path) };
  };

  const diskReserves = diskReservesOf(config, paths);
  const guardFor = (what: string) =>
    createDiskGuard(staging, diskReserves(), `not enough disk space on ${config.nodeName} for ${what}`);

  return {
    nodeName: config.nodeName,
    clusterId,
    administrator,
    restic: createRestic({
      directory,
      agentCommand: agentCommand(),
      nodeAuthorities,
      diskReserves,
      reachNode: async ({ nodeName: name }) =>
        dialer.toKubelet(await administrator.get(resourceReferences.nodes, { name })),
    }),
    passwordOf: (userPassword, name) =>
      name === clusterRepository ? deriveClusterPassword(userPassword) : deriveNodePassword(userPassword, name),
    conversion: {
      convertObjects: (backup, objects) => convertBackedUpObjects(options.world, backup, objects),
      hasOnlyUserPassword,
    },
    isRestorePending: () => existsSync(paths.pendingRestore),
    async isPasswordExposed() {
      const rotation = await readCredentialRotation(options.store.storage);
      return rotation !== undefined && !rotation.completedSteps.includes(passwordRotationStep);
    },
    async stageState(backup, passwords) {
      using stack = new DisposableStack();
      const path = join(stack.use(newDirectory()).path, snapshotContents.state);
      // Read the keys both before and after the store, so that a concurrent key rotation loses none.
      const readKeys = () => linesOfFile(paths.encryptionKeys);
      const before = readKeys();
      await new ClusterSnapshots(options).save(join(path, stateFiles.store));
      keepForRecovery(join(path, stateFiles.store), options);
      writeFileSync(join(path, stateFiles.keys), [...new Set([...before, ...readKeys()])].join("\n"), { mode: 0o600 });
      writeFileSync(join(path, stateFiles.backup), JSON.stringify(backup, undefined, 2), { mode: 0o600 });
      mkdirSync(join(path, stateFiles.passwords), { mode: 0o700 });
      for (const [nodeName, password] of passwords) {
        writeFileSync(join(path, stateFiles.passwords, nodeName), Uint8Array.fromBase64(password), { mode: 0o600 });
      }
      const staged = stack.move();
      async function recordKeys(): Promise<void> {
        try {
          await recordKeysCopied(options.store.storage, readEncryptionKeyFile(join(path, stateFiles.keys)));
        } catch (error) {
          options.world.log.warn("failed to record that a backup has the encryption keys", { error });
        }
      }
      return { path, recordKeysCopied: recordKeys, [Symbol.dispose]: () => staged.dispose() };
    },
    async verifyState(repository, snapshotIds) {
      const { findOmittedImages, openSavedState } = await import("./saved-state.ts");
      using temporary = newDirectory();
      const read = (path: string) => guardChunks(repository.dump(snapshotIds.state, path), guardFor("the saved store"));
      const { store, omissions } = await openSavedState({ read, directory: temporary.path, purpose: "verification" });
      const archive =
        snapshotIds.images === undefined ? undefined : repository.dump(snapshotIds.images, snapshotContents.images);
      return [...omissions, ...(await findOmittedImages(store, archive))];
    },
    ...(images && {
      images: {
        architecture,
        archive: (references, signal, onSkipped) =>
          receiveFromSocket(async (socket) => (await images.saveUsable(references, socket)).forEach(onSkipped), signal),
        async load(archive, selection) {
          using temporary = newDirectory();
          const path = join(temporary.path, snapshotContents.images);
          await writeFileDurably(path, guardChunks(archive, guardFor("the images")));
          const { result, warnings, skipped } = await images.loadUsable(path, selection);
          if (warnings.length > 0) throw new Error(warnings.join("; "));
          return { names: result, skipped };
        },
      },
    }),
  };
}

const linesOfFile = (path: string): readonly string[] => (existsSync(path) ? readKeyFileText(path).split("\n") : []);
