/** Random requests that are mostly valid, usually with one mistake. */
import { dumpYaml, encodeBody } from "#api/index.ts";
import type { SeededRandom } from "#lab/sim/index.ts";
import { corrupt, jsonText, maliciousJsonInputs, mutate, maliciousYamlInputs } from "./mutate.ts";
import { reviewSamples, fuzzSamples, type UntypedJson, type FuzzSample } from "./objects.ts";

export interface FuzzRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly isDryRun: boolean;
}

const names = ["a", "a", "a", "b", "b", "c", "constructor"];
const strangeNames = [
  "A",
  "-",
  "..",
  ".",
  "a%2Fb",
  "%2e%2e",
  "%00",
  "%",
  "%zz",
  "%ff",
  "a%0Ab",
  "__proto__",
  "constructor",
  "toString",
  "x".repeat(300),
  "%F0%9F%92%A5",
  "a;b",
  "a:b",
  "*",
  "watch",
  "namespaces",
  "status",
];

const prefixes = [
  "/api/v1",
  "/apis/apps/v1",
  "/apis",
  "/api",
  "/api/apps%2Fv1",
  "/apis/%2F/v1",
  "/apis/constructor/v1",
  "/api/v2",
  "/apis/apps/v1beta1",
  "/apis/apps%2Fv1/v1",
];

const otherPaths = [
  "/",
  "//",
  "/healthz",
  "/livez/ping",
  "/readyz?verbose",
  "/readyz/shutdown?exclude=ping&verbose=1",
  "/version",
  "/version/",
  "/metrics",
  "/openapi/v2",
  "/openapi/v3",
  "/openapi/v3/api/v1",
  "/openapi/v3/..%2f..%2fetc",
  "/openapi/v3/apis/constructor/v1",
  "/.well-known/openid-configuration",
  "/openid/v1/jwks",
  "/api/",
  "/apis/apps",
  "/apis/apps/",
  "/apis/constructor",
  "/apis/__proto__/v1",
  "/api/v1/",
  "/api/v1/watch",
  "/api/v1/watch/pods",
  "/api/v1/watch/namespaces/default/pods/a",
  "/api/v1/namespaces/default",
  "/api/v1/namespaces//pods",
  "/api/v1/namespaces/default/pods/a/",
  "/api/v1/namespaces/default/pods/a/log",
  "/api/v1/namespaces/default/pods/a/exec?command=x&stdout=1",
  "/api/v1/namespaces/default/pods/a/proxy/x/y",
  "/api/v1/namespaces/default/pods/a/status/extra",
  "/api/v1/namespaces/default/status",
  "/api/v1/namespaces/default/finalize",
  "/api/v1/nodes/a/pods",
  "/api/v1/namespaces/default/nodes",
  "/logs/",
  "/debug/pprof",
  "/constructor",
  "/__proto__",
  "/%00",
  "/%",
  "/\\..\\x",
  "/api/v1/namespaces/default/pods?",
  "/api/v1/componentstatuses",
  `/${"x".repeat(5_000)}`,
  `/api/${"v1/".repeat(500)}`,
];

const values = [
  "",
  "0",
  "1",
  "-1",
  "2",
  "10",
  "true",
  "false",
  "999999999999",
  "1e9",
  "abc",
  "null",
  "NaN",
  "%00",
  "All",
];
const selectors = [
  "app=web",
  "app!=web",
  "app in (web,x)",
  "app notin ()",
  "!app",
  "constructor",
  "__proto__=x",
  "app",
  "app in (",
  "a=b,,c",
  "x>1",
  "x<a",
  "=",
  "(((",
  `a in (${"x,".repeat(2_000)})`,
  "a".repeat(400),
  "app=web,tier=front",
  "\u0000",
];
const fieldSelectors = [
  "metadata.name=a",
  "metadata.name!=a",
  "metadata.namespace=default",
  "spec.nodeName=",
  "status.phase=Running",
  "constructor=x",
  "spec.unschedulable=true",
  "type=Opaque",
  "metadata.name=a,metadata.name=b",
  "a\\,b=c",
  "\\",
  "=",
  "involvedObject.kind=Pod",
  "__proto__.x=1",
];

const tokens = ["", "x", "e30", btoa("null"), btoa("[]"), continueToken({}), continueToken({ rv: 1 })].concat([
  continueToken({ rv: 1e15, start: "a" }),
  continueToken({ rv: -1, start: "default/a\u0000" }),
  continueToken({ rv: 5, start: "../../x" }),
  continueToken({ rv: 2, start: "\uffff" }),
  continueToken({ rv: 2, start: "" }),
]);

function continueToken(of: { readonly rv?: number; readonly start?: string }): string {
  const start = of.start === undefined ? {} : { start: btoa(Buffer.from(of.start).toString("latin1")) };
  return btoa(JSON.stringify({ v: "meta.k8s.io/v1", ...of, ...start }));
}

const accepts = [
  "",
  "*/*",
  "application/json",
  "application/yaml",
  "text/plain",
  "application/json;q=0",
  ",;,",
  "a/b;q=x",
].concat([
  "application/json;as=Table;v=v1;g=meta.k8s.io,application/json",
  "application/json;as=Table;v=v1;g=meta.k8s.io",
  "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
  "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io",
  "application/yaml;as=Table;v=v1;g=meta.k8s.io",
  "application/vnd.kubernetes.protobuf",
  "application/vnd.kubernetes.protobuf,application/json",
  "application/json;as=constructor;g=__proto__",
  "application/json;".repeat(500),
]);

const patchTypes = [
  "application/json-patch+json",
  "application/merge-patch+json",
  "application/strategic-merge-patch+json",
  "application/apply-patch+yaml",
  "application/json",
  "",
  "x",
];

const methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND", "constructor", "get"];

export function nextRequest(random: SeededRandom): FuzzRequest {
  const headers: Record<string, string> = {};
  if (random.chance(0.15)) headers["accept"] = random.pick(accepts);
  if (random.chance(0.05)) headers["accept-encoding"] = random.pick(["gzip", "gzip;q=0", "br", "*", "gzip;q=0.000x"]);
  if (random.chance(0.03))
    headers["authorization"] = random.pick(["Bearer x", "Bearer a.b.c", "Basic eA==", "Bearer "]);
  if (random.chance(0.03)) headers["upgrade"] = "websocket";
  if (random.chance(0.04))
    return { method: random.pick(methods), path: random.pick(otherPaths), headers, isDryRun: false };
  const isDryRun = random.chance(0.1);
  const query = queryOf(random, isDryRun);
  if (random.chance(0.04)) {
    const { path, make, type } = random.pick(reviewSamples);
    return {
      method: "POST",
      path: path + query,
      headers,
      ...bodyOf(random, headers, make(random.pick(names)), type),
      isDryRun,
    };
  }
  const sample = random.pick(fuzzSamples);
  const { path, name } = targetOf(random, sample);
  switch (random.integer(12)) {
    case 0:
    case 1:
    case 2:
    case 3: {
      const body = sample.make(name);
      return { method: "POST", path: path + query, headers, ...bodyOf(random, headers, body, sample.type), isDryRun };
    }
    case 4:
    case 5: {
      const url = `${path}/${name}${subresourceOf(random, sample)}${query}`;
      return {
        method: "PUT",
        path: url,
        headers,
        ...bodyOf(random, headers, sample.make(name), sample.type),
        isDryRun,
      };
    }
    case 6:
    case 7:
    case 8: {
      const url = `${path}/${name}${subresourceOf(random, sample)}${query}`;
      headers["content-type"] = random.pick(random.chance(0.9) ? patchTypes.slice(0, 4) : patchTypes);
      return {
        method: "PATCH",
        path: url,
        headers,
        body: patchOf(random, sample.make(name), headers["content-type"]),
        isDryRun,
      };
    }
    case 9: {
      const options = mutate(
        random,
        {
          apiVersion: "v1",
          kind: "DeleteOptions",
          gracePeriodSeconds: 0,
          propagationPolicy: "Orphan",
          preconditions: { uid: "u" },
        },
        random.integer(4),
      );
      const isCollection = random.chance(0.05);
      const body = random.chance(0.5) ? bodyOf(random, headers, options, "meta/v1.DeleteOptions") : {};
      return { method: "DELETE", path: (isCollection ? path : `${path}/${name}`) + query, headers, ...body, isDryRun };
    }
    case 10:
      return {
        method: random.pick(methods),
        path: `${path}/${name}${subresourceOf(random, sample)}${query}`,
        headers,
        isDryRun,
      };
    default:
      return { method: random.pick(["GET", "GET", "HEAD"]), path: path + query, headers, isDryRun };
  }
}

function targetOf(random: SeededRandom, sample: FuzzSample): { path: string; name: string } {
  // The ServiceAccount `default` is never deleted, because pods would wait for it.
  const known = sample.path.endsWith("/namespaces") ? [...names, "default"] : names;
  const name = random.chance(0.9) ? random.pick(known) : random.pick(strangeNames);
  let { path } = sample;
  if (random.chance(0.04)) path = path.replace(/^\/apis?(\/[^/]+)?\/v1/, random.pick(prefixes));
  if (random.chance(0.06)) path = path.replace("/namespaces/default", `/namespaces/${random.pick(strangeNames)}`);
  else if (random.chance(0.1)) path = path.replace("/namespaces/default", random.pick(["", "/namespaces/other"]));
  return { path, name };
}

function subresourceOf(random: SeededRandom, sample: FuzzSample): string {
  if (!random.chance(0.3)) return "";
  return `/${random.chance(0.8) && sample.subresources.length > 0 ? random.pick(sample.subresources) : random.pick(strangeNames)}`;
}

function queryOf(random: SeededRandom, isDryRun: boolean): string {
  const query = new URLSearchParams();
  if (isDryRun) query.append("dryRun", "All");
  if (random.chance(0.4)) query.append("fieldManager", random.pick(["a", "b", "c", "x".repeat(200), "\u0001"]));
  if (random.chance(0.1)) query.append("force", random.pick(["true", "false", "x", ""]));
  for (let count = random.integer(4) - 1; count > 0; count--) {
    switch (random.integer(9)) {
      case 0:
        query.append("labelSelector", random.pick(selectors));
        break;
      case 1:
        query.append("fieldSelector", random.pick(fieldSelectors));
        break;
      case 2:
        query.append("limit", random.pick(values));
        break;
      case 3:
        query.append("resourceVersion", random.pick(values));
        break;
      case 4:
        query.append("continue", random.pick(tokens));
        break;
      case 5:
        query.append("resourceVersionMatch", random.pick(["Exact", "NotOlderThan", "", "x"]));
        break;
      case 6:
        query.append("fieldValidation", random.pick(["Strict", "Warn", "Ignore", "x", ""]));
        break;
      case 7:
        query.append("watch", random.pick(["1", "true", "false", "x"]));
        query.append("timeoutSeconds", random.pick(values));
        query.append("allowWatchBookmarks", random.pick(values));
        if (random.chance(0.3)) query.append("sendInitialEvents", random.pick(values));
        break;
      default:
        query.append(
          random.pick([
            "gracePeriodSeconds",
            "propagationPolicy",
            "orphanDependents",
            "pretty",
            "includeObject",
            "container",
          ]),
          random.pick(["constructor", ...values]),
        );
    }
  }
  const text = query.toString();
  if (text === "") return "";
  return random.chance(0.02) ? `?${text}&%zz=%&&=` : `?${text}`;
}

function bodyOf(
  random: SeededRandom,
  headers: Record<string, string>,
  valid: UntypedJson,
  type: string,
): { body: Uint8Array } {
  const object = mutate(random, valid, random.pick([0, 0, 1, 1, 1, 1, 2, 3, 8]));
  const utf8 = (text: string) => new TextEncoder().encode(text);
  headers["content-type"] = "application/json";
  switch (random.integer(20)) {
    case 0:
      return { body: utf8(random.pick(maliciousJsonInputs)) };
    case 1:
      return { body: corrupt(random, utf8(jsonText(object))) };
    case 2:
      headers["content-type"] = "application/yaml";
      return { body: utf8(random.pick(maliciousYamlInputs)) };
    case 3:
    case 4: {
      headers["content-type"] = "application/yaml";
      const text = utf8(yamlText(object));
      return { body: random.chance(0.5) ? corrupt(random, text) : text };
    }
    case 5:
    case 6:
    case 7: {
      headers["content-type"] = "application/vnd.kubernetes.protobuf";
      const bytes = protobufBytes(object, type) ?? random.bytes(60);
      return { body: random.chance(0.6) ? corrupt(random, bytes) : bytes };
    }
    case 8:
      headers["content-type"] = random.pick([
        "text/plain",
        "application/cbor",
        "application/json; charset=latin1",
        ";",
        "a",
      ]);
      break;
    default:
  }
  return { body: utf8(jsonText(object)) };
}

function yamlText(object: UntypedJson): string {
  try {
    return dumpYaml(object);
  } catch {
    return jsonText(object);
  }
}

/** Undefined if the mutated object cannot be encoded as protobuf. */
function protobufBytes(object: UntypedJson, type: string): Uint8Array | undefined {
  if (type === "") return undefined;
  try {
    return encodeBody(object, "application/vnd.kubernetes.protobuf");
  } catch {
    return undefined;
  }
}

function patchOf(random: SeededRandom, valid: UntypedJson, contentType: string): Uint8Array {
  const utf8 = (text: string) => new TextEncoder().encode(text);
  if (random.chance(0.05)) return utf8(random.pick(maliciousJsonInputs));
  if (contentType === "application/json-patch+json") return utf8(jsonText(operationsOf(random, valid)));
  const partial: UntypedJson = {};
  for (const key of Object.keys(valid)) if (random.chance(0.4)) partial[key] = valid[key];
  if (contentType === "application/apply-patch+yaml")
    Object.assign(partial, { apiVersion: valid.apiVersion, kind: valid.kind });
  if (random.chance(0.5)) delete partial.metadata;
  const patch = mutate(random, partial, random.pick([0, 1, 1, 2, 4]));
  if (random.chance(0.3)) addDirective(random, patch);
  return random.chance(0.05) ? corrupt(random, utf8(jsonText(patch))) : utf8(jsonText(patch));
}

/** Directives of strategic merge patches, in valid and in invalid places. */
function addDirective(random: SeededRandom, patch: UntypedJson): void {
  const spots: UntypedJson[] = [patch];
  for (const spot of spots) {
    for (const each of Object.values(spot as object)) {
      if (typeof each === "object" && each !== null && spots.length < 200) spots.push(each);
    }
  }
  const spot = random.pick(spots.filter((each) => !Array.isArray(each)));
  const directive = random.pick([
    "$patch",
    "$retainKeys",
    "$setElementOrder/containers",
    "$deleteFromPrimitiveList/finalizers",
  ]);
  spot[directive] = random.pick<unknown>([
    "delete",
    "replace",
    "merge",
    "x",
    null,
    [],
    ["name"],
    [{ name: "main" }],
    1,
    {},
  ]);
}

function operationsOf(random: SeededRandom, valid: UntypedJson): UntypedJson {
  const pointers = [
    "",
    "/",
    "/metadata",
    "/metadata/labels",
    "/metadata/labels/app",
    "/metadata/name",
    "/spec",
    "/data",
  ].concat([
    "/data/k",
    "/__proto__/x",
    "/constructor/prototype/x",
    "/metadata/labels/__proto__",
    "/metadata/finalizers/0",
    "/metadata/finalizers/-",
    "/metadata/finalizers/-1",
    "/metadata/finalizers/99999999999",
    "/spec/containers/0/image",
    "/spec/template/spec/containers/0",
    "/spec/replicas",
    "/status/phase",
    "/~0~1~2",
    "spec",
    "/metadata/resourceVersion",
    "/metadata/uid",
  ]);
  const subtree = () =>
    mutate(random, { v: structuredClone(random.pick(Object.values(valid as object))) }, random.integer(2)).v;
  const operations = Array.from({ length: random.pick([0, 1, 1, 2, 5]) }, () => ({
    op: random.pick(["add", "remove", "replace", "move", "copy", "test", "x", "constructor"]),
    path: random.pick(pointers),
    from: random.pick(pointers),
    value: random.chance(0.6) ? random.pick<unknown>(["v", "b", null, 1, {}, [], ["x"], true]) : subtree(),
  }));
  if (random.chance(0.03)) {
    // Each copy doubles the document.
    for (let time = 0; time < 40; time++)
      operations.push({ op: "copy", path: "/metadata/labels/x", from: "/metadata", value: 0 });
  }
  return random.chance(0.9) ? operations : mutate(random, operations, 2);
}
