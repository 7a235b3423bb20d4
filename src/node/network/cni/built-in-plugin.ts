/**
 * Exposes the built-in pod network as the CNI plugin `kubun`. The plugin is a shell script. For ADD, the script runs
 * `agent init cni`, which calls back into this process.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import * as v from "valibot";
import { makeDirectorySync, replaceFileSync } from "#lib/base/io.ts";
import { decodeJson } from "#lib/base/schema/index.ts";
import { shellQuote } from "#lib/base/index.ts";
import { cniVersions, builtInConflistName, builtInConflistText, builtInPluginType } from "./config-list.ts";
import { type CniDirectories, findPlugin } from "./directories.ts";
import { type CniAddRequest, pluginSocketOf } from "./entry.ts";
import { builtInPluginResult, podInterface } from "./result.ts";
import { readVethPair } from "./veth-pair.ts";

const scriptHead = '#!/bin/sh\n# Written by kubun. "agent reset" removes it.\n';

/** Installs the plugin, and its configuration unless that exists, because users and other plugins edit it. */
export function installBuiltInPlugin(directories: CniDirectories, agentCommand: readonly string[]): void {
  const command = [...agentCommand, "init", "cni"].map(shellQuote).join(" ");
  installFile(join(directories.plugins[0]!, builtInPluginType), scriptOf(`exec ${command}`), 0o755);
  const configuration = join(directories.configuration, builtInConflistName);
  if (!existsSync(configuration)) installFile(configuration, builtInConflistText, 0o644);
}

/** containerd also calls a `loopback` plugin. A stub is enough, because the pod network brings `lo` up itself. */
export function installLoopbackStub(directories: CniDirectories): void {
  const path = join(directories.plugins[0]!, "loopback");
  if (!findPlugin(directories, "loopback")) installFile(path, scriptOf(`echo '{"cniVersion":"0.3.1"}'`), 0o755);
}

/** Keeps a configuration that was edited. */
export function removeBuiltInPlugin({ configuration, plugins }: CniDirectories): void {
  const removeIf = (path: string, isOwn: (text: string) => boolean) => {
    if (existsSync(path) && isOwn(readFileSync(path, "latin1"))) rmSync(path, { force: true });
  };
  removeIf(join(configuration, builtInConflistName), (text) => text === builtInConflistText);
  for (const name of [builtInPluginType, "loopback"])
    removeIf(join(plugins[0]!, name), (text) => text.startsWith(scriptHead));
}

const pluginStdinConfigSchema = v.object({ cniVersion: v.picklist(cniVersions), prevResult: v.optional(v.unknown()) });

/**
 * Answers the plugin's ADD for one pod, until the result is disposed.
 *
 * @param attach connects the sandbox to the built-in network, and returns its addresses
 */
export function serveBuiltInPlugin(
  podUid: string,
  attach: (request: CniAddRequest) => Promise<readonly string[]>,
): AsyncDisposable {
  const path = pluginSocketOf(podUid);
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  rmSync(path, { force: true });
  const server = Bun.serve({
    unix: path,
    development: false,
    async fetch(message) {
      const request = (await message.json()) as CniAddRequest;
      const { cniVersion, prevResult } = decodeJson(pluginStdinConfigSchema, request.config, "the configuration");
      if (request.interfaceName !== podInterface || prevResult)
        throw new Error(`kubun must be the first plugin of the default network, because it creates ${podInterface}`);
      const addresses = await attach(request);
      const { netnsPath } = request;
      return Response.json(builtInPluginResult(cniVersion, { netnsPath, pair: readVethPair(netnsPath), addresses }));
    },
    error: ({ message }) => Response.json({ code: 100, msg: message }, { status: 500 }),
  });
  return {
    async [Symbol.asyncDispose]() {
      await server.stop(true);
      rmSync(path, { force: true });
    },
  };
}

/**
 * Every command except ADD and VERSION succeeds without doing anything. The agent itself releases the network of stopped
 * sandboxes, so a CRI runtime can stop pods while the agent is down.
 */
function scriptOf(add: string): string {
  const versions = JSON.stringify({ cniVersion: cniVersions.at(-1), supportedVersions: cniVersions });
  return `${scriptHead}case "$CNI_COMMAND" in\n  ADD) ${add} ;;\n  VERSION) echo '${versions}' ;;\nesac\n`;
}

/** Writes atomically, because runtimes reload their configuration on every change. */
function installFile(path: string, text: string, mode: number): void {
  if (existsSync(path) && readFileSync(path, "utf8") === text) return;
  makeDirectorySync(dirname(path), 0o755);
  replaceFileSync(path, text, { mode, temporary: `${path}.${process.pid}.new` });
}
