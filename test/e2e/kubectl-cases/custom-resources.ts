/** Custom resources: their definitions, valid and invalid objects, and deletion. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";

const directory = join(import.meta.dir, "../../testdata/custom-resources");

/**
 * Creates the CRDs in a file, with groups and short names unique to this case. Waits until kubectl knows them, because
 * it refreshes its discovery cache only for unknown names.
 */
async function define(k: Kubectl, name: string, tag: string): Promise<{ readonly file: string; readonly own: string }> {
  const own = `${tag}${k.minor}`;
  const text = readFileSync(join(directory, `${name}.yaml`), "utf8")
    .replaceAll("example.com", `${own}.example.com`)
    .replaceAll(/shortNames: \[(.*?)\]/g, (_, list: string) => `shortNames: [${list.replaceAll(/\w+/g, `$&${own}`)}]`)
    .replaceAll(/categories: \[.*?\]/g, `categories: [all${own}]`);
  const file = k.file(`${own}/${name}.yaml`, text);
  await k.must(`apply -f ${file}`);
  await k.must(`wait --for=condition=Established -f ${file} --timeout=20s`);
  return { file, own };
}

const database = (own: string, name: string, spec: Readonly<Record<string, unknown>> = {}): string =>
  JSON.stringify({
    apiVersion: `data.${own}.example.com/v1`,
    kind: "Database",
    metadata: { name },
    spec: { engine: { name: "postgres", version: "16.2" }, storage: { size: "10Gi" }, replicas: 3, ...spec },
  });

export const customResourceCases: readonly KubectlCase[] = [
  {
    name: "custom resources: defined, applied, listed, explained",
    differs: true,
    async run(k) {
      const { own } = await define(k, "databases", "new");
      const stdin = database(own, "orders", { backup: { bucket: "safe" } });
      expect(await k.must("apply -f -", { stdin })).toBe(`database.data.${own}.example.com/orders created\n`);
      expect(await k.must("apply -f -", { stdin })).toBe(`database.data.${own}.example.com/orders unchanged\n`);
      expect(await k.must(`get db${own}`)).toMatch(/^NAME .* AGE\norders +postgres +16\.2 +3 +[\dms]+\n$/);
      const fields = await k.must(`explain db${own}.spec --recursive`);
      for (const line of [
        /replicas\s+<integer>/,
        /engine\s+<Object>/,
        /users\s+<\[\]Object>/,
        /roles\s+<\[\]string>/,
      ]) {
        expect(fields).toMatch(line);
      }
    },
  },
  {
    name: "custom resources: all names, columns, defaults, old versions, deletion",
    async run(k) {
      const { file, own } = await define(k, "databases", "see");
      await k.must("create -f -", { stdin: database(own, "orders", { backup: { bucket: "safe" } }) });
      for (const word of [`db${own}`, `dbs${own}`, `databases.data.${own}.example.com`, `all${own}`]) {
        expect(await k.must(`get ${word} -o name`)).toBe(`database.data.${own}.example.com/orders\n`);
      }
      const [head, row] = (await k.must(`get db${own} -o wide`)).split("\n");
      expect(head).toMatch(/^NAME +ENGINE +VERSION +REPLICAS +READY +STORAGE +AGE$/);
      expect(row).toMatch(/^orders +postgres +16\.2 +3 +10Gi +[\dms]+$/);
      expect(await k.value(`db${own} orders`, "{.spec.backup.enabled} {.spec.backup.schedule}")).toBe("true 0 3 * * *");
      expect(await k.must(`explain db${own}.spec.engine.version`)).toContain("Its version, two numbers.");
      expect(await k.must(`api-resources --api-group=data.${own}.example.com --no-headers`)).toMatch(
        /^databases +db\w+,dbs\w+ +data\.\w+\.example\.com\/v1 +true +Database\n$/,
      );
      const old = await k.run(`get databases.v1beta1.data.${own}.example.com`);
      expect([old.code, old.stderr]).toEqual([0, expect.stringContaining(`/v1beta1 Database is old; use data.${own}`)]);
      expect(await k.must(`describe db${own} orders`)).toContain("Engine:");
      expect(await k.must(`delete -f ${file}`)).toContain("deleted");
      expect(await k.fails(`get databases.data.${own}.example.com`)).toMatch(/find the requested|have a resource type/);
    },
  },
  {
    name: "custom resources: invalid objects and invalid changes",
    async run(k) {
      const { own } = await define(k, "databases", "no");
      const create = (spec: Readonly<Record<string, unknown>>, flags = "") =>
        k.fails(`create -f - ${flags}`, { stdin: database(own, "bad", spec) });
      expect(await create({ engin: {} })).toContain('unknown field "spec.engin"');
      expect(await create({ engine: { name: "oracle", version: "8" }, replicas: 12 })).toBe(
        [
          'The Database "bad" is invalid: ',
          '* spec.engine.name: Unsupported value: "oracle": supported values: "postgres", "mysql"',
          "* spec.engine.version: Invalid value: \"8\": spec.engine.version in body should match '^\\d+\\.\\d+$'",
          "* spec.replicas: Invalid value: 12: spec.replicas in body should be less than or equal to 9",
          '* <nil>: Invalid value: "null": some validation rules were not checked because the object was invalid; ' +
            "correct the existing errors to complete validation\n",
        ].join("\n"),
      );
      expect(await create({ backup: {} })).toContain("spec.backup.bucket: Invalid value: ");
      await k.must("create -f -", { stdin: database(own, "good") });
      const change = `patch db${own} good --type=merge -p`.split(" ");
      expect(await k.fails([...change, '{"spec":{"engine":{"name":"mysql"}}}'])).toContain(
        "engine of a database cannot",
      );
      expect(await k.fails(`scale db${own} good --replicas=4`)).toContain(
        "an even number of replicas (4) has no majority",
      );
      expect(await k.fails(["patch", `db${own}`, "good", "-p", "{}"])).toContain(
        "strategic-merge-patch+json is not supp",
      );
      expect(await k.fails(`get db${own} --field-selector=spec.replicas=3`)).toContain("field label not supported");
    },
  },
  {
    name: "custom resources: patch, label, scale, status, selectors, diff",
    async run(k) {
      const { own } = await define(k, "databases", "use");
      const file = k.file(`${own}/db.json`, database(own, "one"));
      await k.must(`create -f ${file}`);
      await k.must("create -f -", { stdin: database(own, "two", { engine: { name: "mysql", version: "8.4" } }) });
      await k.must([
        "patch",
        `db${own}`,
        "one",
        "--type=json",
        "-p",
        '[{"op":"replace","path":"/spec/replicas","value":5}]',
      ]);
      await k.must(`label db${own} one tier=front`);
      expect(await k.must(`get db${own} -l tier=front -o name`)).toEndWith("/one\n");
      expect(await k.must(`get db${own} --field-selector=spec.engine.name=mysql -o name`)).toEndWith("/two\n");
      const status = { readyReplicas: 5, selector: "db=one", conditions: [{ type: "Ready", status: "True" }] };
      const patch = JSON.stringify({ status, spec: { replicas: 9 } });
      await k.must(["patch", `db${own}`, "one", "--subresource=status", "--type=merge", "-p", patch]);
      await k.must(`wait --for=condition=Ready db${own}/one --timeout=20s`);
      expect(await k.must(`scale db${own} one --replicas=7 --current-replicas=5`)).toContain("one scaled");
      expect(await k.value(`db${own} one`, "{.spec.replicas} {.status.readyReplicas}")).toBe("7 5");
      const diff = await k.run(`diff -f ${file}`);
      expect([diff.code, diff.stdout]).toEqual([1, expect.stringMatching(/-  replicas: 7\n\+  replicas: 3/)]);
    },
  },
  {
    name: "custom resources: the definition is deleted after its objects",
    async run(k) {
      const { own } = await define(k, "certificates", "go");
      const names = `certificates.pki.${own}.example.com`;
      const certificate = {
        apiVersion: `pki.${own}.example.com/v1`,
        kind: "Certificate",
        metadata: { name: "web", finalizers: [`${own}.example.com/revoke`] },
        spec: { secretName: "web-tls", authorityRef: { name: "root" }, dnsNames: ["web.example.com"] },
      };
      await k.must("create -f -", { stdin: JSON.stringify(certificate) });
      expect(await k.value(`${names} web`, "{.spec.privateKey.algorithm} {.spec.duration}")).toBe("ECDSA 2160h");
      await k.must(`delete crd ${names} --wait=false`);
      await eventually("the certificate has a deletion timestamp", () =>
        k.value(`${names} web`, "{.metadata.deletionTimestamp}").then(Boolean),
      );
      expect(await k.value(`crd ${names}`, '{.status.conditions[?(@.type=="Terminating")].reason}')).toMatch(
        /Instance/,
      );
      await k.must(["patch", names, "web", "--type=merge", "-p", '{"metadata":{"finalizers":null}}']);
      await k.must(`wait --for=delete crd/${names} --timeout=30s`);
    },
  },
];
