import { describe, expect, test } from "bun:test";
import {
  type ConfigList,
  builtInConflistName,
  builtInConflistText,
  pluginStdinFor,
  selectCniConfiguration,
} from "./config-list.ts";

const listOf = (name: string, ...types: string[]) =>
  JSON.stringify({ cniVersion: "1.0.0", name, plugins: types.map((type) => ({ type })) });
const own = { [builtInConflistName]: builtInConflistText };
const flannel = { "10-flannel.conflist": listOf("cbr0", "flannel", "portmap") };
const multusWith = (more: object) => ({
  "00-multus.conf": JSON.stringify({ cniVersion: "0.4.0", name: "multus", type: "multus", ...more }),
});

const select = (files: Record<string, string>, hasBuiltInNetwork = true) =>
  selectCniConfiguration(
    Object.entries(files).map(([name, text]) => ({ name, text })),
    hasBuiltInNetwork,
  );

describe("with the built-in network", () => {
  test.each([
    ["no file", {}, []],
    ["kubun's own file", own, []],
    ["a leftover of flannel", { ...own, ...flannel }, ["10-flannel.conflist"]],
    ["Multus in front of flannel", multusWith({ delegates: [{ type: "flannel" }] }), ["00-multus.conf"]],
    ["a damaged file of other software", { "00-other.conf": "{" }, ["00-other.conf"]],
  ])("%s runs no CNI plugin", (_, files, ignored) => {
    expect(select(files)).toEqual({ selection: { type: "in-process" }, ignored, pluginTypes: [] });
  });

  test.each([
    [
      "an edit of kubun's file",
      { [builtInConflistName]: listOf("kubun", "kubun", "bandwidth") },
      ["kubun", "bandwidth"],
    ],
    [
      "a file that sorts after kubun's",
      { ...own, "50-mine.conflist": listOf("mine", "kubun", "tuning") },
      ["kubun", "tuning"],
    ],
    [
      "Multus with an inline delegate",
      { ...own, ...multusWith({ delegates: [JSON.parse(builtInConflistText)] }) },
      ["kubun", "multus"],
    ],
    [
      "Multus with the path of an edited file",
      {
        [builtInConflistName]: listOf("kubun", "kubun", "bandwidth"),
        ...multusWith({ clusterNetwork: `/host/etc/cni/net.d/${builtInConflistName}` }),
      },
      ["kubun", "multus", "bandwidth"],
    ],
    [
      "a plugin in the network's subdirectory",
      { "a.conflist": listOf("a", "kubun"), "a/1.conf": '{"type":"tuning"}' },
      ["kubun", "tuning"],
    ],
  ])("the CNI plugins are executed for %s", (_, files, pluginTypes) => {
    expect(select(files)).toMatchObject({ selection: { type: "plugins" }, ignored: [], pluginTypes });
  });

  test.each([
    ["a syntax error", builtInConflistText.slice(0, -3), "is invalid"],
    ["a future version", builtInConflistText.replace("0.4.0", "2.0.0"), "kubun supports up to 1.1.0"],
    ["a path as a plugin's type", listOf("kubun", "kubun", "../../bin/sh"), "plugins.1.type"],
    ["no plugins", listOf("kubun"), "lists no plugins"],
  ])("a configuration with %s blocks new pods instead of falling back", (_, text, reason) => {
    expect(select({ [builtInConflistName]: text }).selection).toEqual({
      type: "invalid",
      file: builtInConflistName,
      reason: expect.stringContaining(reason),
    });
  });
});

describe("with --pod-network cni", () => {
  test("kubun's plugin does not count as installed", () => {
    expect(select({ ...own, "5-mine.conflist": listOf("mine", "kubun") }, false)).toMatchObject({
      selection: { type: "missing" },
      ignored: ["5-mine.conflist"],
    });
  });

  test("the first configuration file is used, with the newest mutually supported CNI version", () => {
    const cilium = {
      cniVersion: "0.3.1",
      cniVersions: ["1.1.0", "2.0.0"],
      name: "cilium",
      plugins: [{ type: "cilium-cni" }],
    };
    expect(select({ ...flannel, "05-cilium.conflist": JSON.stringify(cilium) }, false).selection).toMatchObject({
      file: "05-cilium.conflist",
      list: { cniVersion: "1.1.0" },
    });
  });
});

test("a plugin gets the network's name and version, and only the capabilities that it declares", () => {
  const plugin = { type: "portmap", snat: true, capabilities: { portMappings: true, bandwidth: false } };
  const list: ConfigList = { name: "lan", cniVersion: "1.0.0", plugins: [plugin] };
  const input = { capabilityArguments: { portMappings: [1], bandwidth: {} }, previousResult: { ips: [] } };
  expect(JSON.parse(pluginStdinFor(list, plugin, input))).toEqual({
    ...plugin,
    name: "lan",
    cniVersion: "1.0.0",
    runtimeConfig: { portMappings: [1] },
    prevResult: { ips: [] },
  });
});
