import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { ConfigError } from "./config-error.ts";
import { resolveConfig } from "./config.ts";
import { bindAddress, chooseAddresses } from "./network/addresses.ts";
import type { NodeSettings } from "./node-config.ts";
import { sampleNodeFile } from "./node-file.fixture.ts";
import { readConfigFile } from "./user-files/config-file.ts";

const directory = testDirectory();

describe("settings", () => {
  test("a simulated node has no Service proxy, and no directories outside the default data directory", () => {
    const { disabled, podLogsDir, driverDir } = resolveConfig({ dataDir: "/var/lib/kubun", runtime: "simulated" });
    expect([disabled.has("proxy"), podLogsDir, driverDir]).toEqual([
      true,
      "/var/lib/kubun/kubelet/logs",
      "/var/lib/kubun/kubelet",
    ]);
  });

  test("a node keeps its name when its machine is renamed", () => {
    const dataDir = testDirectory();
    writeFileSync(join(dataDir, "node.json"), JSON.stringify({ ...sampleNodeFile, nodeName: "former-name" }));
    expect(resolveConfig({ dataDir }).nodeName).toBe("former-name");
    expect(resolveConfig({ dataDir, nodeName: "given" }).nodeName).toBe("given");
  });

  test("have the expected defaults", () => {
    const config = resolveConfig({ dataDir: "/data", nodeName: "Node-1" });
    expect(config).toMatchObject({
      dataDirectory: "/data",
      nodeName: "node-1",
      apiPort: 6443,
      kubeletPort: 10250,
      runtime: "embedded",
      kubeconfigPath: "/data/admin.kubeconfig",
      podCidr: "10.42.0.0/16",
      serviceCidr: "10.43.0.0/16",
      dnsAddress: "10.43.0.10",
      clusterDomain: "cluster.local",
      nodePorts: { first: 30_000, last: 32_767 },
      maxPods: 110,
      logLevel: "warn",
    });
    expect(config.disabled.size).toBe(0);
  });

  test("the default tolerations are set only by their flags", () => {
    const config = resolveConfig({ defaultUnreachableTolerationSeconds: "300" });
    expect([config.notReadyTolerationSeconds, config.unreachableTolerationSeconds]).toEqual([undefined, 300]);
  });

  test("the cluster DNS address is derived from the Service CIDR", () => {
    expect(resolveConfig({ serviceCidr: "172.20.0.0/16" }).dnsAddress).toBe("172.20.0.10");
    expect(resolveConfig({ serviceCidr: "172.20.7.9/16" }).dnsAddress).toBe("172.20.0.10");
  });

  test("the IP families are derived from --pod-cidr", () => {
    const config = resolveConfig({ podCidr: "FD00:42:0::/56,10.42.0.0/16", token: "t" }, "[2001:db8::1]:7443");
    expect(config).toMatchObject({
      podCidr: "fd00:42::/56,10.42.0.0/16",
      serviceCidr: "fd00:43::/112,10.43.0.0/16",
      dnsAddress: "fd00:43::a",
      join: { peer: { address: "2001:db8::1", port: 7443 } },
    });
    expect([bindAddress(config), bindAddress(resolveConfig({}))]).toEqual(["::", "0.0.0.0"]);
  });

  test("node addresses match the cluster's IP families", () => {
    const podCidr = "fd00:42::/56,10.42.0.0/16";
    const gateways = ["fd00:42::1", "10.42.0.1"];
    expect(chooseAddresses(resolveConfig({ podCidr, advertise: "192.0.2.1,2001:db8::1" }), gateways)).toEqual({
      server: "https://127.0.0.1:6443",
      advertise: "2001:db8::1",
      node: "2001:db8::1",
      internal: ["2001:db8::1", "192.0.2.1"],
    });
    expect(chooseAddresses(resolveConfig({ podCidr, bind: "::1" }), gateways)).toEqual({
      server: "https://[::1]:6443",
      advertise: "fd00:42::1",
      node: "::1",
      internal: gateways,
    });
    expect(() => chooseAddresses(resolveConfig({ advertise: "2001:db8::1" }))).toThrow("the cluster has only IPv4");
  });

  test("features are disabled by a comma-separated or repeated flag", () => {
    expect([...resolveConfig({ disable: "proxy,dns" }).disabled]).toEqual(["proxy", "dns"]);
    expect([...resolveConfig({ disable: ["proxy", "dns"] }).disabled]).toEqual(["proxy", "dns"]);
  });

  const mistakes: readonly (readonly [NodeSettings, string])[] = [
    [{ nodeName: "no_name" }, "is not a DNS name"],
    [{ bind: "localhost" }, '--bind "localhost" is not an IP address'],
    [{ bind: "1.2.3.400" }, "is not an IP address"],
    [{ advertise: "2001:db8::1,2001:db8::2" }, "at most one IPv4 and one IPv6 value"],
    [{ podCidr: "10.42.0.0/16,10.44.0.0/16" }, "at most one IPv4 and one IPv6 value"],
    [{ podCidr: "fd00::/8" }, "from 48 to 112"],
    [{ serviceCidr: "fd00:43::/112" }, "--pod-cidr has IPv4, but --service-cidr has IPv6"],
    [{ dnsAddress: "fd00:43::a" }, "unreachable from pods"],
    [{ apiPort: "70000" }, "from 1 to 65535"],
    [{ maxPods: "1.5" }, "a whole number"],
    [{ podCidr: "10.42.0.0" }, "is not a range such as"],
    [{ podCidr: "10.42.0.0/40" }, "from 8 to 30"],
    [{ nodePortRange: "9-1" }, "the first port is above the last"],
    [{ runtime: "podman" }, "use one of embedded, cri, docker, simulated"],
    [{ disable: "kublet" }, "use one of kubelet"],
    [{ logLevel: "loud" }, "use one of debug"],
    [{ systemReserved: "pods=1" }, '--system-reserved: "pods=1" names no resource'],
    [{ kubeReserved: "cpu=1,memory=-1" }, '--kube-reserved: "memory=-1" is not of the form'],
    [{ evictionHard: "disk<5%" }, '--eviction-hard: "disk<5%" has no known signal'],
    [{ evictionSoft: "memory.available<1Gi" }, "--eviction-soft-grace-period: the soft threshold of memory.available"],
    [{ imageGcLowThreshold: "85" }, "--image-gc-low-threshold must be below"],
    [{ shutdownGracePeriodCriticalPods: "2m" }, "must not exceed --shutdown-grace-period"],
    [{ shutdownGracePeriodByPodPriority: "high=10s" }, "expected a value like 1000=30s"],
    [{ containerLogMaxSize: "10" }, "must be at least 4Ki"],
  ];
  for (const [flags, words] of mistakes) {
    test(JSON.stringify(flags), () => {
      expect(() => resolveConfig(flags)).toThrow(ConfigError);
      expect(() => resolveConfig(flags)).toThrow(words);
    });
  }
});

describe("the configuration file", () => {
  const path = join(directory, "config.yaml");
  const read = (text: string) => {
    writeFileSync(path, text);
    return readConfigFile(path);
  };

  test("accepts camel-case keys, and YAML numbers and lists", () => {
    expect(read("nodeName: n1\napiPort: 7443\ndisable: [dns]\n")).toEqual({
      nodeName: "n1",
      apiPort: "7443",
      disable: ["dns"],
    });
    expect(read("")).toEqual({});
    expect(read("# nothing\n")).toEqual({});
  });

  const mistakes: readonly (readonly [string, string])[] = [
    ["a: [", "is not valid YAML: line"],
    ["nodename: x", 'unknown setting "nodename"; did you mean nodeName?'],
    ["node-name: x", "did you mean nodeName?"],
    ["colour: red", "valid settings are dataDir"],
    ["apiPort: {a: 1}", "apiPort must be a string or a number"],
    ["disable: [[3]]", "disable must be a list of strings"],
    ["- x", "expected one map of settings"],
    ["a: 1\n---\nb: 2", "expected one map of settings"],
  ];
  for (const [text, words] of mistakes) {
    test(JSON.stringify(text), () => {
      expect(() => read(text)).toThrow(ConfigError);
      expect(() => read(text)).toThrow(words);
      expect(() => read(text)).toThrow(path);
    });
  }
  test("accepts eviction thresholds as a list or an upstream-style map", () => {
    const path = join(directory, "thresholds.yaml");
    writeFileSync(path, "evictionHard:\n  memory.available: 1Gi\n  nodefs.available: 0%\ncontainerLogMaxSize: 1Mi\n");
    const { kubelet, containerLogs } = resolveConfig({ config: path });
    const memory = {
      signal: "memory.available",
      value: { type: "amount", amount: 2 ** 30 },
      gracePeriodMs: 0,
    } as const;
    expect(kubelet.eviction.thresholds).toEqual([memory]);
    expect(containerLogs).toEqual({ logSizeMax: 2 ** 20, logFilesMax: 5 });
    expect(resolveConfig({ evictionHard: "memory.available<1Gi" }).kubelet.eviction.thresholds).toEqual([memory]);
    expect(resolveConfig({}).kubelet.eviction.thresholds).toHaveLength(5);
  });

  test("an unset repeatable flag does not override the file's list", () => {
    writeFileSync(path, "label: [disk=ssd]\nmaxPods: 7\n");
    const config = resolveConfig({ config: path, label: [], maxPods: "8" });
    expect([config.labels, config.maxPods]).toEqual([{ disk: "ssd" }, 8]);
  });
  test("is reported if it is missing", () =>
    expect(() => readConfigFile(join(directory, "none"))).toThrow("does not exist"));
});
