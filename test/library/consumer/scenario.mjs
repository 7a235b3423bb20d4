// Every runtime runs this with the built package. It touches each part that depends on the platform.
const yaml = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 3
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 9007199254740993
      containers: [{ name: web, image: web, readinessProbe: { httpGet: { port: 80 } } }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec:
  rules:
    - host: web.example
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }] }
`;

function web({ serve, fetch, readFile, log }) {
  const headers = { authorization: `Bearer ${readFile("/var/run/secrets/kubernetes.io/serviceaccount/token")}` };
  serve(80, () => fetch("https://kubernetes.default/api", { headers }));
  log("ready");
}

export async function run({ startCluster, resources }) {
  const errors = [];
  const onLog = ({ level, message, fields }) => level === "error" && errors.push(`${message}: ${fields.error?.stack}`);
  const cluster = await startCluster({ servers: 3, seed: 1, paused: true, images: { web }, onLog });
  try {
    await cluster.apply(yaml);
    await cluster.clock.advance("15s");
    const dead = cluster.leader;
    dead.kill();
    await cluster.clock.advance("1m");
    const { items } = await cluster.client.list(resources.pods, { fieldSelector: `spec.nodeName!=${dead.name}` });
    const log = await cluster.fetch(`/api/v1/namespaces/default/pods/${items[0].metadata.name}/log`);
    return {
      errors,
      phases: items.map(({ status }) => status.phase),
      log: await log.text(),
      throughIngress: (await (await cluster.visit("http://web.example")).json()).kind,
      unknownHost: (await cluster.visit("http://other.example")).status,
      hasChangedBigInt: "toJSON" in BigInt.prototype,
    };
  } finally {
    await cluster.stop();
  }
}
