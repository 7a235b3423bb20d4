/** Builds a server's admission plugin settings from its flags. */
import type { ApiServerOptions } from "#apiserver/index.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { readAdmissionPluginConfigs } from "./admission.host.ts";

/** Throws ConfigError. */
export function admissionSettings(config: NodeConfig): NonNullable<ApiServerOptions["admission"]> {
  const { admissionConfigFile: file, enabledAdmissionPlugins: enable, disabledAdmissionPlugins: disable } = config;
  return file === undefined
    ? { enable, disable }
    : { enable, disable, configurations: readAdmissionPluginConfigs(file) };
}
