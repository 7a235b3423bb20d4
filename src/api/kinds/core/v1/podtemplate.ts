import { nameColumn, orNone, textColumn } from "../../columns.ts";
import { formatSelector, selectorFromLabels } from "#api/meta/labels.ts";
import { defineResource } from "../../resource-definition.ts";
import type { PodTemplate } from "#api/types/core.v1.ts";
import { containersColumn, imagesColumn } from "./pod/template-columns.ts";
import { setPodTemplateDefaults } from "./pod/defaults.ts";
import { validatePodTemplate } from "./pod/template.ts";
import { templateWarnings } from "./pod/warnings.ts";

export const podTemplates = defineResource<PodTemplate>({
  group: "",
  version: "v1",
  kind: "PodTemplate",
  plural: "podtemplates",
  namespaced: true,
  returnsDeleted: true,
  hasGeneration: true,
  defaults: ({ template }) => setPodTemplateDefaults(template),
  validate: ({ template }) => validatePodTemplate(template ?? {}, "template"),
  columns: [
    nameColumn,
    containersColumn(({ template }) => template),
    imagesColumn(({ template }) => template),
    textColumn("Pod Labels", "Labels of the pods", ({ template }) =>
      orNone(formatSelector(selectorFromLabels(template?.metadata?.labels))),
    ),
  ],
  warnings: (next, old) => templateWarnings(next.template, old?.template, "template"),
});
