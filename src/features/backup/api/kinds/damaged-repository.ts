/**
 * The DamagedRepository kind, which records damage independently of any Backup
 * (docs/internals/backups.md#verification-and-repair).
 */
import {
  arrayProperty,
  defineBundledKind,
  describedStringProperty,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";
import { type BackupTarget, backupTargetProperty, type RepositoryName } from "./backup.ts";

export interface DamagedRepository extends LiveObject {
  readonly spec: RepositoryName &
    RepositoryDamage & { readonly target: BackupTarget; readonly passwordGeneration: string };
}

export interface RepositoryDamage {
  /** Damage that is not repaired, and what to do about it. No backup writes to the repository while this is set. */
  readonly error?: string;
  /** Snapshots that reference lost data. They do not affect new backups, but restic cannot prune while they exist. */
  readonly incompleteSnapshots?: readonly { readonly id: string; readonly backupName: string }[];
}

export const { reference: damagedRepositories, definition: damagedRepositoryDefinition } =
  defineBundledKind<DamagedRepository>({
    kind: "DamagedRepository",
    plural: "damagedrepositories",
    namespaced: false,
    description:
      "Damage in a backup repository. The cluster deletes the object when a check finds the repository intact.",
    columns: [
      { name: "Location", type: "string", jsonPath: ".spec.location" },
      { name: "Repository", type: "string", jsonPath: ".spec.name" },
    ],
    spec: objectProperty(
      {
        target: backupTargetProperty,
        location: describedStringProperty("The node, directory or URL that holds the repository."),
        name: describedStringProperty("The node that writes to the repository, or _cluster."),
        passwordGeneration: describedStringProperty("Identifies the password after a credential rotation."),
        error: describedStringProperty("Damage that is not repaired yet."),
        incompleteSnapshots: {
          ...arrayProperty(objectProperty({ id: stringProperty, backupName: stringProperty })),
          description: "The restic snapshots that reference lost data.",
        },
      },
      ["target", "location", "name", "passwordGeneration"],
    ),
  });
