import { ageColumn, nameColumn, orNone, textColumn } from "../../columns.ts";
import { validateDns1123Label, validateDomainPrefixedPath } from "#api/meta/checks.ts";
import { byteLength } from "#api/meta/names.ts";
import { forbiddenField, notSupported, required, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { IngressClass, IngressClassParametersReference } from "#api/types/networking.v1.ts";
import { validateTypedReference } from "./references.ts";

const controllerLengthMax = 250;

export const ingressClasses = defineResource<IngressClass>({
  group: "networking.k8s.io",
  version: "v1",
  kind: "IngressClass",
  plural: "ingressclasses",
  namespaced: false,
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec?.parameters) spec.parameters.scope ??= "Cluster";
  },
  validate: ({ spec }) => {
    const controller = spec?.controller ?? "";
    const errors =
      byteLength(controller) > controllerLengthMax ? [tooLong("spec.controller", controllerLengthMax)] : [];
    return [
      ...errors,
      ...validateDomainPrefixedPath(controller, "spec.controller"),
      ...validateParameters(spec?.parameters, "spec.parameters"),
    ];
  },
  validateUpdate: (next, old) => validateImmutable(next.spec?.controller, old.spec?.controller, "spec.controller"),
  columns: [
    nameColumn,
    textColumn("Controller", "Controller of the class", ({ spec }) => spec?.controller ?? ""),
    textColumn("Parameters", "Object with further settings", ({ spec }) => orNone(parametersText(spec?.parameters))),
    ageColumn,
  ],
});

function parametersText(parameters: IngressClassParametersReference | undefined): string | undefined {
  if (!parameters) return undefined;
  const { kind, apiGroup, name } = parameters;
  return `${kind}${apiGroup === undefined ? "" : `.${apiGroup}`}/${name}`;
}

function validateParameters(parameters: IngressClassParametersReference | undefined, path: string): FieldError[] {
  if (!parameters) return [];
  const { scope, namespace } = parameters;
  const errors = validateTypedReference(parameters, path);
  switch (scope) {
    case undefined:
      return [...errors, required(`${path}.scope`)];
    case "Cluster":
      if (namespace === undefined) return errors;
      return [...errors, forbiddenField(`${path}.namespace`, "`parameters.scope` is set to 'Cluster'")];
    case "Namespace":
      if (namespace !== undefined) return [...errors, ...validateDns1123Label(namespace, `${path}.namespace`)];
      return [...errors, required(`${path}.namespace`, "`parameters.scope` is set to 'Namespace'")];
    default:
      return [...errors, notSupported(`${path}.scope`, scope, ["Cluster", "Namespace"])];
  }
}
