/** Reads the `--admission-control-config-file`, and the files that it refers to. */
import { readdir, readFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { decodeText } from "#lib/base/index.ts";
import { readAdmissionConfig } from "../../config/user-files/admission-config.ts";
import { loadAuthWebhookConfig } from "./access.host.ts";

export function readAdmissionPluginConfigs(file: string) {
  const configurations = [...readAdmissionConfig(file)].map(([name, document]) => {
    return [
      name,
      { document, reviewServer: (path: string) => loadAuthWebhookConfig(resolve(dirname(file), path)), readManifests },
    ] as const;
  });
  return new Map(configurations);
}

async function readManifests(directory: string) {
  // Skip the hidden files and backups that editors leave.
  const names = (await readdir(directory)).filter((name) => /^[^.].*\.(yaml|yml|json)$/i.test(name));
  const paths = names.sort().map((name) => join(directory, name));
  return Promise.all(paths.map(async (path) => ({ path, text: decodeText(await readFile(path), path) })));
}
