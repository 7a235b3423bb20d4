/** Bytes to and from a pod: through the API server, and through the pod network. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { bothClients, listOf, sharedDirectory as shared, startPod, times, until } from "./manifests.ts";
import type { Stage } from "./stage.ts";

const proxyPath = "/api/v1/namespaces/default/pods/web:80/proxy/in";
const checks = { before: `rm -rf ${shared}/out`, after: `cmp ${shared}/in ${shared}/out` };
const startWeb = (stage: Stage): Promise<void> => startPod(stage, "web", `exec httpd -f -h ${shared}`);

export async function timeStreams(stage: Stage): Promise<void> {
  await startWeb(stage);
  const ports = { kubectl: 8001, ...(stage.turn.system === "kubun" && { agent: 8002 }) };
  using stack = new DisposableStack();
  for (const [client, port] of Object.entries(ports)) {
    stack.adopt(stage.spawn(`exec ${client} port-forward web ${port}:80`), (child) => child.kill());
    await stage.run(`touch ${shared}/in; ${until(`curl 127.0.0.1:${port}/in`)}`);
  }
  const workloads = {
    "pod proxy": {
      kubectl: `kubectl get --raw ${proxyPath} > ${shared}/out`,
      curl: `curl $SERVER${proxyPath} > ${shared}/out`,
    },
    "port-forward": {
      kubectl: `curl 127.0.0.1:8001/in > ${shared}/out`,
      agent: `curl 127.0.0.1:8002/in > ${shared}/out`,
    },
    // Without `exit`, the shell becomes `cat`. Upstream then sees its output closed, and ends the session.
    "exec input": bothClients((client) => `${client} exec -i web -- sh -c 'cat > ${shared}/out; exit' < ${shared}/in`),
    "exec output": bothClients((client) => `${client} exec web -- cat ${shared}/in > ${shared}/out`),
    "cp to a pod": bothClients((client) => `${client} cp ${shared}/in web:${shared}/out`),
    "cp from a pod": bothClients((client) => `${client} cp web:${shared}/in ${shared}/out`),
  };
  for (const size of stage.sizes("MB", 1, 500)) {
    stage.inputs.writeFile(`${shared}/in`, size.count * 1e6);
    for (const [work, clients] of Object.entries(workloads)) await stage.time(work, size, { clients, ...checks });
  }
  for (const size of stage.sizes("times", 1, 30)) {
    const clients = bothClients((client) => `for _ in $(seq ${size.count}); do ${client} exec web -- true; done`);
    await stage.time("exec", size, { clients });
  }
}

/** Upstream's setup has no DNS server, so DNS is compared with dnsmasq. */
export async function timeNetwork(stage: Stage): Promise<void> {
  await startWeb(stage);
  const serviceOf = (name: string) => ({
    apiVersion: "v1",
    kind: "Service",
    metadata: { name },
    spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
  });
  const names = times(100, (index) => `web-${index}`);
  stage.write("services.json", listOf(names.map(serviceOf)));
  const url = "$(cat address)/in";
  await stage.run(`kubectl create -f services.json; touch ${shared}/in
    kubectl get service web-99 -o jsonpath={.spec.clusterIP} > address; ${until(`curl -m 1 ${url}`)}`);
  for (const size of stage.sizes("MB", 1, 500)) {
    stage.inputs.writeFile(`${shared}/in`, size.count * 1e6);
    await stage.time("download from a Service", size, { clients: { curl: `curl ${url} > ${shared}/out` }, ...checks });
  }
  if (stage.turn.system !== "kubun") return;

  const lines = (lineOf: (host: string) => string) =>
    names.map((name) => `${lineOf(`${name}.default.svc.cluster.local`)}\n`).join("");
  writeFileSync(
    join(stage.directory, "queries"),
    lines((host) => `${host} A`),
  );
  writeFileSync(
    join(stage.directory, "hosts"),
    lines((host) => `10.0.0.1 ${host}`),
  );
  const flags = "--keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts --user=root --pid-file=";
  await using _ = stage.spawn(`exec dnsmasq ${flags} --addn-hosts=$PWD/hosts --port=5300 --listen-address=127.0.0.1`);
  const ask = (server: string, count: number) =>
    `dnsperf -s ${server} -d queries -n ${count / names.length} -t 1 | grep -E 'NOERROR [0-9]+ \\(100'`;
  await stage.run(`kubectl exec web -- awk '/^nameserver/ { print $2 }' /etc/resolv.conf > address
    ${until(ask("127.0.0.1 -p 5300", 100))}`);
  for (const size of stage.sizes("queries", 100, 200_000)) {
    const count = Math.ceil(size.count / names.length) * names.length;
    const tools = { dnsmasq: ask("127.0.0.1 -p 5300", count) };
    await stage.time("DNS", size, { clients: { dnsperf: ask("$(cat address)", count) }, tools });
  }
}
