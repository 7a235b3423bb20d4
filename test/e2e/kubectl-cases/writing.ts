/** create and its generators, apply, diff, edit, patch, replace, label, annotate. */
import { expect } from "bun:test";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";
import { busyboxImage } from "../images.ts";

const configMap = (name: string, data: Readonly<Record<string, string>>, labels?: Record<string, string>): string =>
  JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name, labels }, data });

const dataOf = async (k: Kubectl, name: string): Promise<unknown> =>
  JSON.parse((await k.value(`cm ${name}`, "{.data}")) || "null");

export const writingCases: readonly KubectlCase[] = [
  {
    name: "create -f: a file, a folder, several documents, stdin, -o, --dry-run",
    async run(k) {
      const file = k.file("create/one.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: from-file}\n");
      const two = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: from-docs}\n---\n";
      k.file("create/two.yaml", `${two}apiVersion: v1\nkind: Secret\nmetadata: {name: from-docs}\n`);
      expect(await k.must(`create -f ${file} --dry-run=server`)).toBe("configmap/from-file created (server dry run)\n");
      expect(await k.must(`create -f ${file} --dry-run=client -o name`)).toBe("configmap/from-file\n");
      expect(await k.fails("get cm from-file")).toContain("NotFound");
      expect((await k.must(`create -f ${k.directory}/create`)).split("\n").sort().join()).toBe(
        ",configmap/from-docs created,configmap/from-file created,secret/from-docs created",
      );
      expect(await k.fails(`create -f ${file}`)).toContain("(AlreadyExists): error when creating");
      const stdin = configMap("from-stdin", { a: "1" });
      expect(await k.must("create -f - -o jsonpath={.data.a}", { stdin })).toBe("1");
    },
  },
  {
    name: "create -f: invalid objects",
    differs: true,
    async run(k) {
      const create = (stdin: string, flags = "") => k.fails(`create -f - ${flags}`, { stdin });
      const unknown = await create("apiVersion: v1\nkind: Nonsense\nmetadata: {name: x}\n");
      expect(unknown).toContain('no matches for kind "Nonsense" in version "v1"\nensure CRDs are installed first');
      const group = await create("apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: x}\n");
      expect(group).toContain('no matches for kind "Widget" in version "example.com/v1"\nensure CRDs are installed');
      const typo = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\nspecs: {}\n";
      expect(await create(typo)).toContain('unknown field "specs"');
      expect(await k.must("create -f - --validate=ignore -o name", { stdin: typo.replace(": x", ": typo") })).toBe(
        "configmap/typo\n",
      );
      const warned = await k.run("create -f - --validate=warn", { stdin: typo.replace(": x", ": warned") });
      expect([warned.code, warned.stderr]).toEqual([0, expect.stringContaining('unknown field "specs"')]);
      expect(await create(configMap("Not_A_Name", {}))).toContain("a lowercase RFC 1123 subdomain must consist of");
      expect(await create("kind: ConfigMap\n")).toContain("apiVersion not set");
    },
  },
  {
    name: "create: generators",
    async run(k) {
      const file = k.file("generators/app.conf", "key = value\n");
      const env = k.file("generators/env", "ONE=1\nTWO=2\n");
      await k.must(`create configmap gen --from-file=${file} --from-literal=x=y`);
      expect(await dataOf(k, "gen")).toEqual({ "app.conf": "key = value\n", x: "y" });
      await k.must(`create configmap gen-env --from-env-file=${env}`);
      expect(await dataOf(k, "gen-env")).toEqual({ ONE: "1", TWO: "2" });
      await k.must("create secret generic gen --from-literal=password=s3cret --type=example.com/own");
      expect(await k.value("secret gen", "{.type} {.data.password}")).toBe(`example.com/own ${btoa("s3cret")}`);
      await k.must("create secret docker-registry pull --docker-username=u --docker-password=p --docker-server=r.test");
      expect(await k.value("secret pull", "{.type}")).toBe("kubernetes.io/dockerconfigjson");
      await k.must("create service clusterip gen --tcp=80:8080");
      await k.must("create service clusterip gen-headless --clusterip=None --tcp=80");
      await k.must("create service nodeport gen-node --tcp=80");
      await k.must("create service externalname gen-name --external-name=example.com");
      await k.must("create service loadbalancer gen-lb --tcp=80");
      const types = "{range .items[*]}{.metadata.name}={.spec.type} {end}";
      const services = await k.value("svc gen gen-headless gen-node gen-name gen-lb", types);
      expect(services.trim()).toBe(
        "gen=ClusterIP gen-headless=ClusterIP gen-node=NodePort gen-name=ExternalName gen-lb=LoadBalancer",
      );
      await k.must("create serviceaccount gen");
      expect((await k.must("create token gen --duration=20m")).split(".")).toHaveLength(3);
      await k.must(`create deployment gen --image=${busyboxImage} --replicas=0 --port=80 -- sleep 1`);
      expect(await k.value("deploy gen", "{.spec.template.spec.containers[0].command[*]}")).toBe("sleep 1");
      const namespace = `${k.namespace}-gen`;
      expect(await k.must(`create namespace ${namespace}`)).toBe(`namespace/${namespace} created\n`);
      await k.must(`delete namespace ${namespace} --wait=false`);
    },
  },
  {
    name: "create secret tls",
    async run(k) {
      const cert = `${k.directory}/tls.crt`;
      const key = `${k.directory}/tls.key`;
      const subject = ["-subj", "/CN=test", "-nodes", "-days", "1"];
      const options = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", ...subject];
      expect(Bun.spawnSync(["openssl", ...options, "-keyout", key, "-out", cert]).exitCode).toBe(0);
      await k.must(`create secret tls served --cert=${cert} --key=${key}`);
      expect(await k.value("secret served", "{.type}")).toBe("kubernetes.io/tls");
    },
  },
  {
    name: "apply: created, unchanged, configured; removed fields, and fields of other clients",
    async run(k) {
      const apply = (data: Readonly<Record<string, string>>, flags = "") =>
        k.must(`apply -f - ${flags}`, { stdin: configMap("applied", data) });
      expect(await apply({ a: "1", b: "2" })).toBe("configmap/applied created\n");
      await k.must(["patch", "cm", "applied", "-p", '{"data":{"other":"3"}}']);
      expect(await apply({ a: "1", b: "2" })).toBe("configmap/applied unchanged\n");
      expect(await apply({ a: "1" }, "--dry-run=server")).toBe("configmap/applied configured (server dry run)\n");
      expect(await apply({ a: "1" })).toBe("configmap/applied configured\n");
      expect(await dataOf(k, "applied")).toEqual({ a: "1", other: "3" });
      expect(await k.must("apply view-last-applied cm applied")).toContain('a: "1"');
      const last = k.file("last.json", configMap("applied", { a: "9" }));
      expect(await k.must(`apply set-last-applied -f ${last}`)).toContain("configured");
      expect(await k.must("apply view-last-applied cm applied -o json")).toContain('"a": "9"');
    },
  },
  {
    name: "apply: lists are merged by their keys",
    differs: true,
    async run(k) {
      const deployment = (containers: readonly object[], spec: object = {}) =>
        JSON.stringify({
          apiVersion: "apps/v1",
          kind: "Deployment",
          metadata: { name: "merged" },
          spec: {
            replicas: 0,
            selector: { matchLabels: { app: "merged" } },
            template: { metadata: { labels: { app: "merged" } }, spec: { containers } },
            ...spec,
          },
        });
      const env = (...names: readonly string[]) => names.map((name) => ({ name, value: "1" }));
      const first = [
        { name: "a", image: "a:1", env: env("A", "B") },
        { name: "b", image: "b:1" },
      ];
      await k.must("apply -f -", { stdin: deployment(first) });
      await k.must("set env deploy/merged -c a OTHER=1");
      const strategy = { strategy: { type: "Recreate" } };
      await k.must("apply -f -", { stdin: deployment([{ name: "a", image: "a:2", env: env("B") }], strategy) });
      const containers = await k.value("deploy merged", "{.spec.template.spec.containers}");
      expect(JSON.parse(containers)).toMatchObject([
        { name: "a", image: "a:2", env: [...env("B"), { name: "OTHER", value: "1" }] },
      ]);
      expect(JSON.parse(containers)).toHaveLength(1);
      expect(await k.value("deploy merged", "{.spec.strategy}")).toBe('{"type":"Recreate"}');
    },
  },
  {
    name: "apply --prune and apply -k",
    async run(k) {
      const allow = "--prune-allowlist=core/v1/ConfigMap";
      const documents = (...names: readonly string[]) =>
        `{"apiVersion":"v1","kind":"List","items":[${names.map((name) => configMap(name, {}, { prune: "me" })).join()}]}`;
      await k.must("apply -f -", { stdin: documents("kept", "pruned") });
      const output = await k.must(`apply -f - --prune -l prune=me ${allow}`, { stdin: documents("kept") });
      expect(output).toContain("configmap/pruned pruned");
      expect(await k.must("get cm -l prune=me -o name")).toBe("configmap/kept\n");
      k.file("kustom/cm.yaml", configMap("kustomized", { a: "b" }));
      k.file("kustom/kustomization.yaml", "resources: [cm.yaml]\nnamePrefix: pre-\n");
      expect(await k.must(`apply -k ${k.directory}/kustom`)).toBe("configmap/pre-kustomized created\n");
      expect(await k.must(`kustomize ${k.directory}/kustom`)).toContain("name: pre-kustomized");
    },
  },
  {
    name: "diff",
    async run(k) {
      await k.must("apply -f -", { stdin: configMap("differs", { key: "one" }) });
      expect(await k.run("diff -f -", { stdin: configMap("differs", { key: "one" }) })).toMatchObject({ code: 0 });
      const changed = await k.run("diff -f -", { stdin: configMap("differs", { key: "two" }) });
      expect([changed.code, changed.stdout]).toEqual([1, expect.stringMatching(/-  key: one\n\+  key: two/)]);
      const created = await k.run("diff -f -", { stdin: configMap("not-there", { key: "new" }) });
      expect([created.code, created.stdout]).toEqual([1, expect.stringContaining("+  key: new")]);
      expect(await dataOf(k, "differs")).toEqual({ key: "one" });
    },
  },
  {
    name: "edit",
    async run(k) {
      await k.must("create configmap edited --from-literal=key=before");
      const editor = k.file("editor", '#!/bin/sh\nsed -i "s/before/after/" "$1"\n', 0o755);
      expect(await k.must("edit cm edited", { env: { KUBE_EDITOR: editor } })).toBe("configmap/edited edited\n");
      expect(await dataOf(k, "edited")).toEqual({ key: "after" });
      const none = await k.run("edit cm edited", { env: { KUBE_EDITOR: "true" } });
      expect(none.stdout + none.stderr).toContain("Edit cancelled, no changes made.");
      const status = k.file(
        "status-editor",
        '#!/bin/sh\nsed -i "s/observedGeneration: .*/observedGeneration: 7/" "$1"\n',
        0o755,
      );
      await k.must(`create deployment edited --image=${busyboxImage} --replicas=0`);
      await k.must("rollout status deploy/edited --timeout=30s");
      await k.must("rollout pause deploy/edited");
      await k.must("edit deploy edited --subresource=status", { env: { KUBE_EDITOR: status } });
    },
  },
  {
    name: "patch: three types, a file, subresources, dry run",
    async run(k) {
      await k.must("create configmap patched --from-literal=a=1");
      const patch = (text: string, ...flags: string[]) => k.must(["patch", "cm", "patched", ...flags, "-p", text]);
      expect(await patch('{"data":{"strategic":"1"}}')).toBe("configmap/patched patched\n");
      expect(await patch('{"data":{"strategic":"1"}}')).toBe("configmap/patched patched (no change)\n");
      await patch('{"data":{"merge":"1","a":null}}', "--type=merge");
      await patch('[{"op":"add","path":"/data/json","value":"1"}]', "--type=json");
      await patch('{"data":{"dry":"1"}}', "--dry-run=server");
      expect(await k.must(`patch cm patched --patch-file=${k.file("patch.yaml", "data: {file: '1'}")}`)).toContain(
        "patched",
      );
      expect(await dataOf(k, "patched")).toEqual({ strategic: "1", merge: "1", json: "1", file: "1" });
      const wrong = '[{"op":"test","path":"/data/json","value":"2"}]';
      expect(await k.fails(["patch", "cm", "patched", "--type=json", "-p", wrong])).toContain("test");
      await k.must(`create deployment patched --image=${busyboxImage} --replicas=0`);
      await k.must([
        "patch",
        "deploy",
        "patched",
        "--subresource=scale",
        "--type=merge",
        "-p",
        '{"spec":{"replicas":0}}',
      ]);
      const status = '{"status":{"conditions":[{"type":"Mine","status":"True"}]}}';
      await k.must(["patch", "deploy", "patched", "--subresource=status", "-p", status]);
      expect(await k.value("deploy patched", "{.status.conditions[?(@.type=='Mine')].status}")).toBe("True");
    },
  },
  {
    name: "replace and replace --force",
    async run(k) {
      await k.must("create configmap replaced --from-literal=a=1");
      const uid = await k.value("cm replaced", "{.metadata.uid}");
      const replace = (flags: string) => k.must(`replace -f - ${flags}`, { stdin: configMap("replaced", { b: "2" }) });
      expect(await replace("")).toBe("configmap/replaced replaced\n");
      expect(await dataOf(k, "replaced")).toEqual({ b: "2" });
      expect(await k.value("cm replaced", "{.metadata.uid}")).toBe(uid);
      expect(await replace("--force")).toMatch(/"replaced" deleted[^]*configmap\/replaced replaced/);
      expect(await k.value("cm replaced", "{.metadata.uid}")).not.toBe(uid);
      expect(await k.fails("replace -f -", { stdin: configMap("nobody", {}) })).toContain("NotFound");
      const stale = JSON.parse(configMap("replaced", {})) as { metadata: object };
      Object.assign(stale.metadata, { resourceVersion: "1" });
      expect(await k.fails("replace -f -", { stdin: JSON.stringify(stale) })).toContain("the object has been modified");
    },
  },
  {
    name: "label and annotate",
    async run(k) {
      await k.must("create configmap marked");
      expect(await k.must("label cm marked a=1 b=2")).toBe("configmap/marked labeled\n");
      expect(await k.fails("label cm marked a=3")).toContain("--overwrite is false");
      await k.must("label cm marked a=3 --overwrite");
      expect(await k.must("label cm marked b-")).toBe("configmap/marked unlabeled\n");
      expect(await k.must("label cm marked --list")).toBe("a=3\n");
      expect(await k.must("annotate cm marked note=hello")).toStartWith("configmap/marked annotate");
      expect(await k.must("annotate cm marked --list")).toBe("note=hello\n");
      expect(await k.must("annotate cm marked note-")).toContain("marked annotate");
      expect(await k.fails("label cm marked 'a=not valid'")).toContain("invalid label value");
      expect(await k.must("label cm -l a=3 --all-namespaces=false many=yes")).toContain("marked labeled");
      expect(await k.must("label cm marked dry=run --dry-run=server")).toContain("(server dry run)");
      expect(await k.value("cm marked", "{.metadata.labels}")).toBe('{"a":"3","many":"yes"}');
    },
  },
];
