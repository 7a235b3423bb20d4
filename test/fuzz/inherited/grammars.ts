/** The parsers of untrusted strings, with valid inputs for the fuzzer to mutate. */
import { CostBudget, compileCel, dynType, evaluateCel, fromJson, kubernetesFunctions, Regex } from "#api/cel/index.ts";
import { parseYaml } from "#api/codec/yaml.ts";
import { parseIndexes } from "#api/kinds/batch/v1/indexes.ts";
import { parseSchedule } from "#api/kinds/batch/v1/schedule.ts";
import { parseContainerOptions } from "#api/kinds/core/v1/pod/container-options.ts";
import { fieldsMatch, parseFieldSelector } from "#api/meta/fields.ts";
import { parseJsonPath } from "#api/meta/json-path.ts";
import { parseLabelSelector, selectorMatches } from "#api/meta/labels.ts";
import { parseQuantity } from "#api/meta/quantity.ts";
import { parseAccept } from "#apiserver/handlers/response/negotiate.ts";
import { parseMetricsSample } from "#apiserver/resource-metrics/samples.ts";
import { parseGoTemplate } from "#cli/output/go-template.ts";
import { parseJsonPathTemplate } from "#cli/output/json-path-template.ts";
import { parseTraefikRule } from "#features/compose/api/convert/traefik-rule.ts";
import { loadPastedProject } from "#features/compose/api/load/pasted.ts";
import { parseTemplate } from "#features/ingress/api/routing/template.ts";
import { parseRequestTarget } from "#features/ingress/proxy/request/request-target.ts";
import { parseCidr, parseDuration, parseResolvConf } from "#lib/base/index.ts";
import { parseSignal } from "#lib/linux/numbers.ts";
import { parseMountOptions } from "#node/kubelet/storage/mount-options.ts";
import { parseImageConfig } from "#node/runtime/images/manifest.ts";
import { parseReference } from "#node/runtime/images/reference.ts";
import { parseChallenges } from "#node/runtime/images/registry.ts";

const data = { a: { b: "c" }, list: [{ a: 1 }] };

function runCel(text: string): unknown {
  const compiled = compileCel(text, { variables: { self: dynType }, functions: kubernetesFunctions });
  return compiled.program
    ? evaluateCel(compiled.program, { self: fromJson(data, dynType) }, new CostBudget(10_000))
    : compiled;
}

const loadCompose = (file: string, variables = "") => loadPastedProject({ file, variables, name: "p" }).project;

export const grammars: Readonly<Record<string, readonly [parse: (text: string) => unknown, ...valid: string[]]>> = {
  cron: [parseSchedule, "* * * jan-mar *", "TZ=UTC 0 1/2 * * mon,fri", "@daily", "@every 1h"],
  duration: [parseDuration, "1h30m"],
  quantity: [parseQuantity, "1Gi", "1e3"],
  CIDR: [parseCidr, "10.0.0.0/8", "fd00::/8"],
  signal: [parseSignal, "SIGTERM", "RTMIN+1"],
  "Job indexes": [(text) => parseIndexes(text, 9), "1,3-5"],
  "label selector": [(text) => selectorMatches(parseLabelSelector(text), data.a), "b", "!a", "b in (c,d)", "a>1"],
  "field selector": [(text) => fieldsMatch(parseFieldSelector(text), data.a), "a=", "a.b!=c"],
  JSONPath: [(text) => parseJsonPath(text)?.(data), ".a['b']", ".list[?(@.a==1)].a"],
  "JSONPath template": [(text) => parseJsonPathTemplate(text)(data), "{range .list[*]}{.a}{end}"],
  "Go template": [
    (text) => parseGoTemplate(text)(data),
    '{{index .a "b" | len}}',
    "{{range $x := .list}}{{$x.a}}{{end}}",
  ],
  CEL: [
    runCel,
    "has(self.a.b)",
    "'b' in self.a",
    "self.list.all(x, type(x['a']) == int)",
    "format.named('uri').hasValue()",
    "duration('1h').getHours()",
    "timestamp(0).getHours('UTC')",
  ],
  "regular expression": [(text) => void new Regex(text), "(?P<a>[[:alpha:]])\\p{Greek}(?i)"],
  YAML: [parseYaml, "a: &x {b: !!str c}\nd: {<<: *x, e: yes}"],
  Accept: [parseAccept, "application/json;as=Table;q=1"],
  "container options": [parseContainerOptions, '{"init":true,"ulimits":{"nofile":{"soft":1,"hard":2}}}'],
  "kubelet metrics": [parseMetricsSample, 'container_cpu_usage_seconds_total{container="a",namespace="b",pod="c"} 1 2'],
  "nginx variables": [parseTemplate, "$scheme://${host}/$1"],
  "request target": [parseRequestTarget, "/a;b=c/%41?d=e"],
  "Traefik rule": [parseTraefikRule, "Host(`a`) && PathPrefix(`/b`)"],
  Compose: [
    loadCompose,
    "services: {a: {image: '${b:-c}', ports: ['80:80/tcp'], mem_limit: 1g, stop_grace_period: 1s, environment: [d, e=f]}}",
    "services: {a: {image: b, volumes: ['v:/c:ro'], networks: [m]}, d: {extends: a, depends_on: [a]}}\nvolumes: {v: {}}\nnetworks: {m: {}}",
  ],
  dotenv: [(text) => loadCompose("services: {a: {image: b, env_file: .env}}", text), 'a=b\nc="${a} $d"'],
  "resolv.conf": [parseResolvConf, "search a\noptions ndots:1"],
  "mount options": [(text) => parseMountOptions(text.split(",")), "ro,vers=4"],
  "image reference": [parseReference, "a.io:1/b/c:d"],
  "image configuration": [
    parseImageConfig,
    '{"os":"linux","config":{"StopSignal":"TERM"},"rootfs":{"type":"layers","diff_ids":[]}}',
  ],
  "registry challenge": [parseChallenges, 'Bearer realm="a",service="b"'],
};
