import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateDns1123Subdomain } from "#api/meta/checks.ts";
import { byteLength } from "#api/meta/names.ts";
import { forbiddenField, required, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource, statusOnlyStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { VolumeAttachment, VolumeAttachmentSource, VolumeAttachmentStatus } from "#api/types/storage.v1.ts";
import { validateDriverName } from "../../core/v1/driver-name.ts";
import { setPvSpecDefaults, validateVolumeSpec } from "../../core/v1/persistentvolume.ts";
import { stringMapBytes } from "./parameters.ts";

const metadataSizeMax = 256 * 1024;
const messageSizeMax = 1024;

export const volumeAttachments = defineResource<VolumeAttachment>({
  group: "storage.k8s.io",
  version: "v1",
  kind: "VolumeAttachment",
  plural: "volumeattachments",
  namespaced: false,
  returnsDeleted: true,
  allowsUnconditionalUpdate: false,
  subresources: [statusSubresource("VolumeAttachment")],
  defaults: ({ spec }) => {
    if (spec?.source?.inlineVolumeSpec) setPvSpecDefaults(spec.source.inlineVolumeSpec);
  },
  ...statusOnlyStrategy,
  prepareForCreate: initialStatus({ attached: false }),
  validate: ({ spec }) => [
    ...validateDriverName(spec?.attacher ?? "", "spec.attacher"),
    ...validateSource(spec?.source ?? {}, "spec.source"),
    ...validateDns1123Subdomain(spec?.nodeName ?? "", "spec.nodeName"),
  ],
  validateUpdate: (next, old) => validateImmutable(next.spec, old.spec, "spec"),
  validateStatusUpdate: ({ status }) => validateStatus(status ?? { attached: false }, "status"),
  selectableFields: ({ spec }) => ({ "spec.attacher": spec?.attacher ?? "", "spec.nodeName": spec?.nodeName ?? "" }),
  columns: [
    nameColumn,
    {
      ...textColumn(
        "Attacher",
        "Driver that attaches the volume",
        ({ spec }: Draft<VolumeAttachment>) => spec?.attacher ?? "",
      ),
      format: "name",
    },
    textColumn("PV", "Name of the PersistentVolume", ({ spec }) => spec?.source?.persistentVolumeName ?? ""),
    textColumn("Node", "Node that the volume is attached to", ({ spec }) => spec?.nodeName ?? ""),
    {
      name: "Attached",
      type: "boolean",
      description: "Whether the volume is attached",
      priority: 0,
      value: ({ status }) => status?.attached ?? false,
    },
    ageColumn,
  ],
});

function validateSource(
  { persistentVolumeName, inlineVolumeSpec }: VolumeAttachmentSource,
  path: string,
): FieldError[] {
  const one = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
  if (persistentVolumeName !== undefined && inlineVolumeSpec) return [forbiddenField(path, one)];
  if (inlineVolumeSpec) return validateVolumeSpec(inlineVolumeSpec, `${path}.inlineVolumeSpec`, { inline: true });
  const field = `${path}.persistentVolumeName`;
  if (persistentVolumeName === undefined) return [required(path, one)];
  if (persistentVolumeName === "") return [required(field, "must specify non empty persistentVolumeName")];
  return validateDns1123Subdomain(persistentVolumeName, field);
}

function validateStatus(status: VolumeAttachmentStatus, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (stringMapBytes(status.attachmentMetadata) > metadataSizeMax) {
    errors.push(tooLong(`${path}.attachmentMetadata`, metadataSizeMax));
  }
  for (const field of ["attachError", "detachError"] as const) {
    if (byteLength(status[field]?.message ?? "") > messageSizeMax) {
      errors.push(tooLong(`${path}.${field}.message`, metadataSizeMax));
    }
  }
  return errors;
}
