import { expect, test } from "bun:test";
import { RouteSocket, writeSysctl } from "#lib/netlink/index.ts";
import { TestNamespace } from "#test/netns/netns.ts";
import { until } from "#test/support/eventually.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { redirectDockerDns } from "./docker-dns.ts";

test.skipIf(cannotRun(noRoot))("127.0.0.11 serves DNS, and a neighbor cannot reach the pod's loopback", async () => {
  using stack = new DisposableStack();
  const pod = stack.use(new TestNamespace()).loopbackUp();
  const neighbor = stack.use(new TestNamespace());
  using inPod = pod.run(() => new RouteSocket());
  using outside = neighbor.run(() => new RouteSocket());
  const end = (host: number) => ({ name: "eth0", mac: Uint8Array.of(2, 0, 0, 0, 0, host) });
  inPod.addVeth({ ...end(1), mtu: 1500, peer: { ...end(2), netnsFd: neighbor.fd } });
  for (const [index, routes] of [inPod, outside].entries()) {
    const interfaceIndex = routes.link("eth0")!.index;
    routes.setUp(interfaceIndex);
    routes.addAddress({ interfaceIndex, address: `192.0.2.${index + 1}/24` });
  }
  neighbor.run(() => writeSysctl("net/ipv4/conf/all/route_localnet", "1"));
  outside.setRoute({ destination: "127.0.0.0/8", gateway: "192.0.2.1" });
  redirectDockerDns(`/proc/self/fd/${pod.fd}`, "192.0.2.2");

  const received: string[] = [];
  const client = await pod.run(() =>
    Bun.udpSocket({ socket: { data: (_socket, bytes, _port, from) => void received.push(`${bytes} from ${from}`) } }),
  );
  stack.defer(() => client.close());
  const server = await neighbor.run(() =>
    Bun.udpSocket({
      port: 53,
      socket: {
        data(socket, _bytes, port, from) {
          socket.send("attack", client.port, "127.0.0.1");
          socket.send("response", port, from);
        },
      },
    }),
  );
  stack.defer(() => server.close());
  client.send("query", 53, "127.0.0.11");
  await until(() => received.length > 0);
  expect(received).toEqual(["response from 127.0.0.11"]);
});
