import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { invalidValue, required, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { base64Size, dataSizeMax, validateBase64, validateDataKeys, validateImmutableData } from "./config-data.ts";

export const secrets = defineResource<Secret>({
  group: "",
  version: "v1",
  kind: "Secret",
  plural: "secrets",
  namespaced: true,
  roles: { read: "edit", write: "edit" },
  defaults: (secret) => {
    secret.type ||= "Opaque";
    // `stringData` is write-only and never stored.
    if (secret.stringData) secret.data = { ...secret.data, ...encodeAll(secret.stringData) };
    delete secret.stringData;
  },
  validate,
  validateUpdate: (next, old) => [
    ...validateImmutable(next.type, old.type, "type"),
    ...validateImmutableData(next, old),
  ],
  selectableFields: (secret) => ({ type: secret.type ?? "" }),
  columns: [
    nameColumn,
    textColumn("Type", "Type of the secret", (secret) => secret.type ?? ""),
    numberColumn("Data", "Number of entries", (secret) => Object.keys(secret.data ?? {}).length),
    ageColumn,
  ],
});

const serviceAccountAnnotation = "kubernetes.io/service-account.name";

function validate(secret: Draft<Secret>): FieldError[] {
  const errors = [...validateDataKeys(secret.data, "data"), ...validateBase64(secret.data, "data")];
  if (base64Size(secret.data) > dataSizeMax) errors.push(tooLong("data", dataSizeMax));
  return [...errors, ...validateType(secret)];
}

function validateType(secret: Draft<Secret>): FieldError[] {
  switch (secret.type) {
    case "kubernetes.io/service-account-token":
      if (secret.metadata.annotations?.[serviceAccountAnnotation]) return [];
      return [required(`metadata.annotations[${serviceAccountAnnotation}]`)];
    case "kubernetes.io/dockercfg":
      return validateJson(secret, ".dockercfg");
    case "kubernetes.io/dockerconfigjson":
      return validateJson(secret, ".dockerconfigjson");
    case "kubernetes.io/basic-auth":
      // One of the two keys is enough. If both are missing, both are reported.
      if (has(secret, "username") || has(secret, "password")) return [];
      return [required("data[username]"), required("data[password]")];
    case "kubernetes.io/ssh-auth":
      return secret.data?.["ssh-privatekey"] ? [] : [required("data[ssh-privatekey]")];
    case "kubernetes.io/tls":
      return ["tls.crt", "tls.key"].filter((key) => !has(secret, key)).map((key) => required(`data[${key}]`));
    default:
      return [];
  }
}

const has = (secret: Draft<Secret>, key: string): boolean => Object.hasOwn(secret.data ?? {}, key);

function validateJson(secret: Draft<Secret>, key: string): FieldError[] {
  const path = `data[${key}]`;
  const value = secret.data?.[key];
  if (value === undefined) return [required(path)];
  try {
    JSON.parse(new TextDecoder().decode(Uint8Array.fromBase64(value)));
    return [];
  } catch (error) {
    // Messages of the parser could contain parts of the secret, so they are not used.
    const why = error instanceof SyntaxError ? "invalid JSON" : "illegal base64 data";
    return [invalidValue(path, "<secret contents redacted>", why)];
  }
}

function encodeAll(texts: Record<string, string>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, new TextEncoder().encode(text).toBase64()]),
  );
}
