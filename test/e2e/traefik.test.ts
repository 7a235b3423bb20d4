/**
 * Checks the claims about Traefik in docs/guides/from-kubernetes.md, with Traefik on m1 and its backend on m2. This
 * process is the client.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { bridge, gatewayAddress as lanClient, NetworkSegment } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedCondaBinary } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noCondaPackage } from "../support/skip.ts";
import { Cluster, run, skipReason } from "./harness.ts";
import { importBinary, importBusybox } from "./images.ts";

const outsideClient = "203.0.113.9";
const m1 = "192.168.78.1";
const m2 = "192.168.78.2";
const virtualIp = "192.168.78.200";

/** Traefik waits until it can list all of these. */
const kinds = [
  ...["IngressRoute", "IngressRouteTCP", "IngressRouteUDP", "Middleware", "MiddlewareTCP"],
  ...["ServersTransport", "ServersTransportTCP", "TLSOption", "TLSStore", "TraefikService"],
];

describe.skipIf(cannotRun(skipReason, noCondaPackage("traefik")))("Traefik in a pod", () => {
  const stack = new AsyncDisposableStack();
  let cluster: Cluster;

  const kubectl = (line: string) => cluster.must(line.split(" "));
  const create = (...items: readonly object[]) =>
    cluster.must(["create", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
  const patchService = (spec: object) => kubectl(`patch service/traefik -p ${JSON.stringify({ spec })}`);

  beforeAll(async () => {
    const { machines } = stack.use(new NetworkSegment(2));
    await mustRun(["ip", "address", "add", outsideClient, "dev", bridge]);
    const [server, worker] = machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside })),
    );
    cluster = server!;
    await cluster.start();
    await worker!.join(m1, (await cluster.cli(["token", "create"])).stdout.trim());
    await importBinary(cluster, "kubun.local/traefik:3", cachedCondaBinary("traefik")!, "traefik");
    await importBusybox(worker!);

    await create(...kinds.map(crdOf));
    await kubectl("wait --for=condition=Established crd --all");
    await cluster.must(["create", "-f", join(import.meta.dir, "traefik.yaml")]);
  });

  afterAll(() => stack.disposeAsync());

  async function expectClientAddresses(address: string): Promise<void> {
    await untilAnswered(address, "public.test");
    expect(await ask(address, "public.test", outsideClient)).toBe(`200 ${outsideClient}`);
    expect(await ask(address, "lan.test", lanClient)).toBe(`200 ${lanClient}`);
    expect(await ask(address, "lan.test", outsideClient)).toBe("403 Forbidden");
  }

  test("serves an IngressRoute on its node's address, and applies an allow list to the client's address", () =>
    expectClientAddresses(m1));

  test("serves an Ingress without a class, and kubun reports no problem", async () => {
    await kubectl("annotate ingressclass kubun ingressclass.kubernetes.io/is-default-class-");
    await kubectl("create ingress plain --rule=plain.test/*=web:80");
    await untilAnswered(m1, "plain.test");
    await kubectl(`wait ingress/plain --for=jsonpath={.status.loadBalancer.ingress[0].ip}=${m1}`);
    expect(await kubectl("get routereports -A")).toBe("");
    expect((await cluster.cli(["status", "--data-dir", cluster.dataDirectory])).stdout).toContain("No problems.");
  });

  test("with externalTrafficPolicy: Cluster, another node hides the client's address from the allow list", async () => {
    await patchService({ externalTrafficPolicy: "Cluster" });
    await untilAnswered(m2, "public.test");
    expect(await ask(m2, "lan.test", outsideClient)).toMatch(/^200 (192\.168\.78|10\.42)\./);
    await patchService({ externalTrafficPolicy: "Local" });
  });

  test("sees the client's address on an address from a pool", async () => {
    const spec = { addresses: [virtualIp] };
    await create({ apiVersion: "kubun.dev/v1alpha1", kind: "AddressPool", metadata: { name: "home" }, spec });
    await patchService({ loadBalancerIP: virtualIp });
    await expectClientAddresses(virtualIp);
  });

  test("then runs beside the built-in proxy, and neither serves the other's routes", async () => {
    await kubectl("create ingress own --class=kubun --rule=own.test/*=web:80");
    await untilAnswered(m1, "own.test");
    expect(await ask(m1, "plain.test", outsideClient)).toStartWith("404");
    expect(await ask(virtualIp, "own.test", outsideClient)).toStartWith("404");
    await expectClientAddresses(virtualIp);
  });
});

/** Returns the status code and the body. The backend's body is the client address that Traefik saw. */
async function ask(address: string, host: string, source: string): Promise<string> {
  const flags = ["-s", "--noproxy", "*", "--max-time", "5", "-w", "%{http_code}", "--interface", source];
  const { stdout } = await run(["curl", ...flags, "-H", `Host: ${host}`, `http://${address}/cgi-bin/client`]);
  return `${stdout.slice(-3)} ${stdout.slice(0, -3)}`;
}

const untilAnswered = (address: string, host: string) =>
  eventually(`an answer for ${host} at ${address}`, async () =>
    (await ask(address, host, lanClient)).startsWith("200"),
  );

function crdOf(kind: string): object {
  const plural = `${kind.toLowerCase()}s`;
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.traefik.io` },
    spec: {
      group: "traefik.io",
      scope: "Namespaced",
      names: { plural, kind },
      versions: [{ name: "v1alpha1", served: true, storage: true, schema }],
    },
  };
}
