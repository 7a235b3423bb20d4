/** A machine with a node and a `restricted` tenant, for attacks on its ports and on the requests that it sends. */
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { busyboxImage, importBusybox } from "../../e2e/images.ts";
import { Host } from "../../hosts/host.ts";
import { run } from "../../support/cluster.ts";
import { eventually } from "../../support/eventually.ts";

export const tenantNamespace = "tenant";

/** Returns a `restricted` pod that responds with its name on port 8080. */
export const webPod = (name: string, container: object = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    terminationGracePeriodSeconds: 0,
    securityContext: { runAsUser: 1000, runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
    containers: [
      {
        name,
        image: busyboxImage,
        command: ["sh", "-c", `echo ${name} > /www/index.html; exec httpd -f -p 8080 -h /www`],
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
        volumeMounts: [{ name: "www", mountPath: "/www" }],
        ...container,
      },
    ],
    volumes: [{ name: "www", emptyDir: {} }],
  },
});

/** Returns a Service for the `webPod` named `app`. */
export const webService = (name: string, app: string, type: string, port: object) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name },
  spec: { type, selector: { app }, ports: [{ targetPort: 8080, ...port }] },
});

export async function startTenantNode(flags: readonly string[] = []) {
  await using stack = new AsyncDisposableStack();
  const machine = stack.use(new NetworkSegment(1)).machines[0]!;
  const host = stack.use(new Host(machine, flags));
  const { node } = host;
  await node.start();
  await importBusybox(node);
  await node.must(["create", "namespace", tenantNamespace]);
  await node.must(["label", "namespace", tenantNamespace, "pod-security.kubernetes.io/enforce=restricted"]);

  /** Retries, because a new namespace lacks its ServiceAccount and a new cluster its CRDs. */
  const apply = (namespace: string, ...items: readonly object[]) =>
    eventually("the objects", () =>
      node.must(["-n", namespace, "apply", "-f", "-"], {
        stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
      }),
    );
  /** Requests `url` from a process on the node. Returns the body, or an empty string on failure. */
  const get = async (url: string, ...options: readonly string[]) =>
    (await run(machine.inside(["curl", "-sf", "--noproxy", "*", "--max-time", "2", ...options, url]))).stdout.trim();
  const resources = stack.move();
  return {
    host,
    node,
    apply,
    get,
    answers: (url: string, body: string) => eventually(`${url} answers ${body}`, async () => (await get(url)) === body),
    hasEvent: (namespace: string, text: string) =>
      eventually(`an Event with ${text}`, async () =>
        (await node.must(["-n", namespace, "get", "events"])).includes(text),
      ),
    /** Starts a server on the node. Throws if the port is in use. */
    listen: (hostname: string, port: number, respond: (request: Request) => Response = () => new Response("program")) =>
      resources.adopt(
        machine.run(() => Bun.serve({ hostname, port, fetch: respond })),
        (server) => server.stop(true),
      ),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

export type TenantNode = Awaited<ReturnType<typeof startTenantNode>>;
