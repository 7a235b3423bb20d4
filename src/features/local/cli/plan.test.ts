import { dockerSocketPath } from "#cli/system/docker.ts";
import { expect, test } from "bun:test";
import { localNodeAddress, nodeContainerOptions, parseKubeconfig, withCluster, withoutCluster } from "./plan.ts";

const parse = (text: string) => parseKubeconfig("config", text);
const own = parse(
  "{clusters: [{cluster: {server: 'https://172.18.0.2:6443', certificate-authority-data: ca}}], users: [{user: {token: t}}]}",
);
const theirs = parse(
  "{kind: Config, current-context: prod, contexts: [{name: prod}], users: [{name: prod, user: {exec: {command: aws}}}], clusters: []}",
);

test("adding and removing a cluster preserves the rest of the kubeconfig", () => {
  const merged = parse(withCluster(theirs, own, { name: "a", apiPort: 7443 }));
  expect(merged).toMatchObject({
    "current-context": "kubun-a",
    clusters: [{ name: "kubun-a", cluster: { server: "https://127.0.0.1:7443", "certificate-authority-data": "ca" } }],
  });
  expect(parse(withoutCluster(merged, "a")!)).toEqual({ ...theirs, "current-context": "" });
  expect(withoutCluster(theirs, "a")).toBeUndefined();
});

test.each(["[", "a text", "contexts: 3", "a: 1\n---\nb: 2"])("never overwrites the invalid kubeconfig %j", (text) => {
  expect(() => parse(text)).toThrow("config is not a valid kubeconfig");
});

test("only the first node publishes ports, and only on the loopback address", () => {
  const ports = { apiPort: 7443, httpPort: 80, httpsPort: 443, otherPorts: [] };
  const cluster = { name: "a", image: "i", subnet: "192.168.16.0/20", sharedDirectories: [], ...ports };
  expect(nodeContainerOptions(cluster, 1).HostConfig!.PortBindings["6443/tcp"]).toEqual([
    { HostIp: "127.0.0.1", HostPort: "7443" },
  ]);
  expect(nodeContainerOptions(cluster, 2, "token").HostConfig!.PortBindings).toEqual({});
  const { Cmd, Env } = nodeContainerOptions(cluster, 2, "secret");
  expect([Cmd!.join().includes("secret"), Env]).toEqual([false, ["KUBUN_TOKEN=secret"]]);
  expect(localNodeAddress(cluster, 2)).toBe("192.168.16.3");
});

test("maps a shared Windows directory to a valid Linux path", () => {
  const ports = { apiPort: 7443, httpPort: 80, httpsPort: 443, otherPorts: [] };
  const cluster = {
    name: "a",
    image: "i",
    subnet: "192.168.16.0/20",
    sharedDirectories: ["C:\\Users\\me", "/a\\b"],
    ...ports,
  };
  expect(nodeContainerOptions(cluster, 1).HostConfig!.Mounts!.slice(1)).toMatchObject([
    { Source: "C:\\Users\\me", Target: "/c/Users/me" },
    { Source: "/a\\b", Target: "/a\\b" },
  ]);
});

test("the Docker context must point to a local socket", () => {
  const hosts = ["unix:///Users/me/.colima/docker.sock", "npipe:////./pipe/docker_engine", "ssh://me@far"];
  expect(hosts.map(dockerSocketPath)).toEqual(["/Users/me/.colima/docker.sock", "//./pipe/docker_engine", undefined]);
});
