/** Points an object in a copy of a namespace at the copy's own images, Services, Gateways and networks. Pure. */
import { type Draft, type KubeObject, namespaceImagePrefix } from "#api/index.ts";
import { networkLabelPrefix } from "#api/kubun/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { parseJson } from "#lib/base/index.ts";
import type { NamespaceRestoreInput } from "#features/backup/api/restore/namespace-plan.ts";
import { isGatewayObject } from "./addresses.ts";

/** The fields in which a short host name can be told from an object's name or a label. */
const settingKeys = new Set(["args", "command", "externalName", "value"]);

/** Returns a function that makes the changed copy of an object. */
export function createReferenceRewriter({ source, name, objects }: NamespaceRestoreInput) {
  const services = new Set(objects.flatMap(({ kind, metadata }) => (kind === "Service" ? metadata.name! : [])));
  // A namespace's name needs no escaping. `SERVICE.NAMESPACE` may also begin a public name, such as db.shop.example.com.
  const shortHost = new RegExp(String.raw`(?<![\w-])([a-z0-9-]+)\.${source}(?!\.?[\w-])`, "g");
  const renameLongHosts = (text: string) => text.replaceAll(`.${source}.svc`, `.${name}.svc`);
  const renameHosts = (text: string) =>
    renameLongHosts(text).replaceAll(shortHost, (host, service: string) =>
      services.has(service) ? `${service}.${name}` : host,
    );

  return (object: KubeObject): KubeObject => {
    const hasNamespaceFields = isGatewayObject(object);
    const text = JSON.stringify(object, (key, value: unknown) => {
      if (hasNamespaceFields && key === "namespace" && value === source) return name;
      return settingKeys.has(key) ? mapStrings(value, renameHosts) : value;
    });
    // Pods cannot run another namespace's images.
    const renamed = renameLongHosts(text)
      .replaceAll(namespaceImagePrefix(source), namespaceImagePrefix(name))
      .replaceAll(networkLabelPrefix, `${name}.${networkLabelPrefix}`);

    const copy = parseJson(renamed) as Draft<Secret>;
    const { kind, data = {} } = copy;
    for (const [key, value] of kind === "ConfigMap" || kind === "Secret" ? Object.entries(data) : [])
      data[key] = kind === "Secret" ? mapEncodedText(value, renameHosts) : renameHosts(value);
    return copy;
  };
}

function mapStrings(value: unknown, change: (text: string) => string): unknown {
  if (Array.isArray(value)) return value.map((each) => mapStrings(each, change));
  return typeof value === "string" ? change(value) : value;
}

/** Leaves binary data alone. */
function mapEncodedText(base64: string, change: (text: string) => string): string {
  let text: string;
  try {
    text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(Uint8Array.fromBase64(base64));
  } catch {
    return base64;
  }
  return new TextEncoder().encode(change(text)).toBase64();
}
