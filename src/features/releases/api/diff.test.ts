import { expect, test } from "bun:test";
import { type KubeObject, virtualIpAnnotation } from "#api/index.ts";
import { diffManifests } from "./diff.ts";
import { rollbackRisksOf } from "./risks.ts";

const object = (kind: string, name: string, fields: object = {}) => ({ kind, metadata: { name }, ...fields });
const templateOf = (container: object, pod: object = {}, metadata = {}) => ({
  template: { metadata, spec: { containers: [{ image: "app:1", ...container }], ...pod } },
});
const web = (...args: Parameters<typeof templateOf>) => object("Deployment", "web", { spec: templateOf(...args) });
const config = (kind: string, n: number) =>
  object(kind, `${kind}-${n}`, { immutable: true, data: { port: `${n}`, SAME: "x" } });
const mounting = (source: object, mount: object = {}, image = "app:1") =>
  web(
    { image, volumeMounts: [{ name: "data", mountPath: "/data", ...mount }] },
    {
      volumes: [
        { name: "other", emptyDir: {} },
        { name: "data", ...source },
      ],
    },
  );
const claim = (claimName: string) => ({ persistentVolumeClaim: { claimName } });

/** Returns a line for each change, field and risk. */
function review(live: readonly KubeObject[], target: readonly KubeObject[]): string {
  const changes = diffManifests(live, target);
  return [
    ...changes.flatMap(({ action, kind, name, restarts, fields }) => [
      `${action} ${kind}/${name}${restarts ? " and restart" : ""}`,
      ...fields.map(({ path, from, to }) => `  ${path}: ${from} → ${to}`),
    ]),
    ...rollbackRisksOf(live, target).map(({ type, name, items }) => `${type} risk in ${name}: ${items.join()}`),
  ].join("\n");
}

test.each<[string, (version: number) => KubeObject[]]>([
  [
    "public fields",
    (n) => [
      web({ image: `app:${n}`, ports: [{ containerPort: n }] }),
      object("Ingress", "web", { spec: { hosts: { 10: n } } }),
    ],
  ],
  [
    "fields that may hold secrets",
    (n) => [web({ command: [n], args: [n], imageKey: n, passport: n }, {}, { annotations: { image: n } })],
  ],
  [
    "variables",
    (n) => [web({ env: [{ name: "host", value: n }, { name: `NEW${n}` }, { name: "REF", valueFrom: { key: n } }] })],
  ],
  [
    "an empty variable's form",
    (n) => [web({ env: [{ name: "A", value: n === 1 ? "" : undefined }], tty: n === 1 ? null : undefined })],
  ],
  [
    "variables from Secrets",
    (n) => [
      web({ envFrom: [{ secretRef: { name: `Secret-${n}` } }, { secretRef: { name: `external-${n}` } }] }),
      config("Secret", n),
    ],
  ],
  ["a file", (n) => [mounting({ configMap: { name: `ConfigMap-${n}` } }), config("ConfigMap", n)]],
  [
    "files that include a secret",
    (n) => [mounting({ projected: ["ConfigMap-1", `Secret-${n}`] }), config("ConfigMap", 1), config("Secret", n)],
  ],
  [
    "the order of a file's fields",
    (n) => [
      mounting({
        configMap: n === 1 ? { name: "ConfigMap-1", optional: true } : { optional: true, name: "ConfigMap-1" },
      }),
      config("ConfigMap", 1),
    ],
  ],
  ["a mutable Secret", (n) => [object("Secret", "tls", { data: { path: n, "spec.template.yaml": n } })]],
  ["only the template hash", (n) => [web({}, {}, { labels: { "kubun.dev/template-hash": n } })]],
  [
    "labels",
    (n) => [
      { ...web({}), metadata: { name: "web", labels: { "kubun.dev/image": `${n}`, "kubun.dev/images": `${n}` } } },
    ],
  ],
  ["a sidecar", (n) => [web({}, { containers: [{}, { image: n }] })]],
  [
    "a CronJob",
    (n) => [object("CronJob", "report", { spec: { schedule: n, jobTemplate: { spec: templateOf({ image: n }) } } })],
  ],
  ["names", (n) => [object("Secret", `s${n}`), { ...mounting(claim("a")), metadata: { name: `web${n}` } }]],
  [
    "a virtual IP",
    (n) => [
      { kind: "Service", metadata: { name: `web${n}`, annotations: { [virtualIpAnnotation]: `ip${n}` } } },
      object("Service", `ip${n}`),
      object("Ingress", `ip${n}`),
    ],
  ],
  ["the image that writes to a volume", (n) => [mounting(claim("a"), { mountPropagation: n }, `app:${n}`)]],
  [
    "an image that only reads, next to other writers",
    (n) => [
      mounting(claim("a"), { readOnly: true }, `app:${n}`),
      { ...mounting(claim("b")), kind: "StatefulSet" },
      { ...mounting(claim("c")), metadata: { name: "db" } },
    ],
  ],
  ["a claim", (n) => [mounting(claim(`c${n}`))]],
])("reviews a change of %s", (_, manifestsOf) => {
  expect(review(manifestsOf(1), manifestsOf(1))).toBe("");
  expect(review(manifestsOf(1), manifestsOf(2))).toMatchSnapshot();
});

test("assumes that the image changes if it is unknown what runs", () => {
  const target = [object("Service", "web"), mounting(claim("a"))];
  expect(rollbackRisksOf(undefined, target)).toEqual([{ type: "image", name: "web", items: ["/data"] }]);
});
