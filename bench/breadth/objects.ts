/** Large and many objects, written and read through the API. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { launchBrowser } from "#test/support/browser.ts";
import { crdOf } from "../in-use/crds.ts";
import { bothClients, listOf, times, until } from "./manifests.ts";
import type { Stage } from "./stage.ts";

const newNamespace = "kubectl create namespace $RUN; echo $RUN > namespace";
const inLast = "-n $(cat namespace)";
const counted = (kind: string, count: number): string =>
  `(($(kubectl get ${kind} -n $RUN --no-headers | wc -l) == ${count}))`;

const item = { type: "object", properties: { name: { type: "string", maxLength: 64 }, weight: { type: "integer" } } };
const spec = {
  type: "object",
  properties: { items: { type: "array", maxItems: 1e6, items: item }, min: item.properties.weight },
  "x-kubernetes-validations": [{ rule: "self.min <= size(self.items)" }],
};
const orders = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "orders.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "Order", plural: "orders" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", properties: { spec } } },
      },
    ],
  },
};

export async function timeObjects(stage: Stage): Promise<void> {
  await timeSecrets(stage);
  await timeCustomResources(stage);
  await timeHelm(stage);
  await timeConfigMaps(stage);
}

async function timeSecrets(stage: Stage): Promise<void> {
  for (const size of stage.sizes("of 500 kB", 1, 60)) {
    const secretOf = (index: number) => ({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: `s${index}` },
      data: { value: stage.inputs.bytes(`secret ${index}`, 500_000).toBase64() },
    });
    for (let index = 0; index < size.count; index++) stage.write(`secrets/${index}.json`, secretOf(index));
    await stage.time("create Secrets", size, {
      before: newNamespace,
      clients: bothClients((client) => `${client} create -n $RUN -f secrets`),
      after: counted("secrets", size.count),
    });
    const curl = "curl $SERVER/api/v1/namespaces/$(cat namespace)/secrets > list";
    await stage.time("list Secrets", size, {
      clients: { ...bothClients((client) => `${client} get secrets ${inLast} -o json > list`), curl },
      after: `(($(stat -c %s list) > ${size.count * 500_000}))`,
    });
  }
}

/**
 * `wait` takes a tenth of a second for each object, however fast the server is, so this waits only for the last.
 * It fails if upstream has not set any condition yet.
 */
const establish = (file: string): string =>
  `last=$(kubectl create -f ${file} -o name | tail -1); ${until("kubectl wait --for=condition=Established $last")}`;

async function timeCustomResources(stage: Stage): Promise<void> {
  stage.write("crd.json", orders);
  await stage.run(establish("crd.json"));
  const orderOf = (index: number, itemCount: number) => {
    const items = times(itemCount, (weight) => ({ weight, name: stage.inputs.bytes(`${index} ${weight}`, 6).toHex() }));
    return { apiVersion: "example.com/v1", kind: "Order", metadata: { name: `o${index}` }, spec: { min: 1, items } };
  };
  const sets = [
    ...stage.sizes("of 3 items", 10, 500).map((size) => [size, 3] as const),
    ...stage.sizes("of 4,000 items", 1, 10).map((size) => [size, 4000] as const),
  ];
  for (const [size, itemCount] of sets) {
    stage.write("orders.json", listOf(times(size.count, (index) => orderOf(index, itemCount))));
    const clients = bothClients((client) => `${client} apply ${inLast} -f orders.json`);
    await stage.time("apply custom resources", size, {
      before: newNamespace,
      clients,
      after: counted("orders", size.count),
    });
    await stage.time("apply unchanged custom resources", size, { clients });
    await stage.time("table of custom resources", size, {
      clients: bothClients((client) => `${client} get orders ${inLast} | grep -c '^o' > count`),
      after: `(($(cat count) == ${size.count}))`,
    });
  }
  let created = 0;
  for (const size of stage.sizes("of 33 kB", 1, 100)) {
    const next = () => ({ apiVersion: orders.apiVersion, kind: orders.kind, ...crdOf(created++) });
    await stage.time("create CRDs", size, {
      before: async () => stage.write("crds.json", listOf(times(size.count, next))),
      clients: { kubectl: establish("crds.json") },
    });
    await stage.time("explain, with an empty cache", size, {
      before: "rm -rf .kube .cache",
      clients: bothClients((client) => `${client} explain pods.spec | grep nodeName`),
    });
  }
}

async function timeHelm(stage: Stage): Promise<void> {
  stage.write("chart/Chart.yaml", { apiVersion: "v2", name: "services", version: "1.0.0" });
  for (const size of stage.sizes("Services", 1, 100)) {
    for (let index = 0; index < size.count; index++) {
      const metadata = { name: `s${index}`, labels: { revision: "r{{ .Release.Revision }}" } };
      stage.write(`chart/templates/${index}.yaml`, {
        apiVersion: "v1",
        kind: "Service",
        metadata,
        spec: { ports: [{ port: 80 }] },
      });
    }
    await stage.time("install and upgrade a chart", size, {
      before: newNamespace,
      clients: { helm: "helm install -n $RUN it ./chart; helm upgrade -n $RUN it ./chart" },
      after: counted("services -l revision=r2", size.count),
    });
  }
}

async function timeConfigMaps(stage: Stage): Promise<void> {
  await using dashboard = stage.turn.system === "kubun" ? await openDashboard(stage) : undefined;
  for (const size of stage.sizes("ConfigMaps", 10, 5000)) {
    const configMapOf = (index: number) => ({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: `c${index}` },
      data: { value: stage.inputs.bytes(`value ${index}`, 300).toBase64() },
    });
    stage.write("configmaps.json", listOf(times(size.count, configMapOf)));
    await stage.time("apply", size, {
      before: newNamespace,
      clients: bothClients((client) => `${client} apply -n $RUN -f configmaps.json`),
      after: counted("configmaps --field-selector metadata.name!=kube-root-ca.crt", size.count),
    });
    const last = `c${size.count - 1}`;
    const namespace = readFileSync(join(stage.directory, "namespace"), "utf8").trim();
    const clients = bothClients((client) => `${client} get configmaps ${inLast} | grep '^${last} '`);
    await stage.time("table", size, { clients: { ...clients, dashboard: () => dashboard!.find(namespace, last) } });
    await stage.time("list as YAML", size, {
      clients: bothClients((client) => `${client} get configmaps ${inLast} -o yaml | grep 'name: ${last}$'`),
    });
  }
}

async function openDashboard(stage: Stage) {
  await stage.run(`kubectl create clusterrolebinding browser --clusterrole=view --serviceaccount=default:default
    kubectl create token default > token`);
  const token = readFileSync(join(stage.directory, "token"), "utf8").trim();
  const browser = await launchBrowser(cachedTool("chromium")!, ["--no-proxy-server"]);
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  await page.addInitScript(`sessionStorage.setItem("kubun.token", ${JSON.stringify(token)})`);
  return {
    /** Loads the page anew, and waits for the row. */
    async find(namespace: string, name: string): Promise<void> {
      await page.goto(`${stage.env["SERVER"]}/ui/objects/configmaps?namespace=${namespace}&filter=${name}`);
      await page.getByRole("link", { name, exact: true }).waitFor();
    },
    [Symbol.asyncDispose]: () => browser.close(),
  };
}
