/** Follows the node's CNI configuration, and reports what keeps it from connecting pods. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Diagnosis, errorMessage } from "#lib/base/index.ts";
import { type CniConfiguration, type CniSelection, selectCniConfiguration } from "./config-list.ts";
import { findPlugin, readConfigFiles } from "./directories.ts";
import { type PluginExecutorOptions, PluginExecutor } from "./execute.ts";
import { installBuiltInPlugin } from "./built-in-plugin.ts";

type ConfigurationProblem = Diagnosis<"CniNotInstalled" | "CniNotWorking" | "CniConfigIgnored">;

export interface CniConfigMonitorOptions extends PluginExecutorOptions {
  readonly agentCommand: readonly string[];
  readonly hasBuiltInNetwork: boolean;
}

export class CniConfigMonitor {
  /** Why pods cannot be connected, as of the last `refresh`. */
  failure: ConfigurationProblem | undefined;
  ignored: readonly ConfigurationProblem[] = [];
  /** The plugins that new pods get, as of the last `refresh`. Empty for the built-in network alone. */
  pluginTypes: readonly string[] = [];
  readonly #options: CniConfigMonitorOptions;
  readonly #installed = Promise.withResolvers<void>();
  #hasBeenInstalled = false;

  constructor(options: CniConfigMonitorOptions) {
    this.#options = options;
  }

  /**
   * Reads the directory again, so that a change applies to the next pod.
   *
   * @throws if pods cannot be connected
   */
  select(): Extract<CniSelection, { type: "in-process" | "plugins" }> {
    const { selection } = this.#read();
    const failure = this.#failureOf(selection);
    if (failure === undefined && (selection.type === "in-process" || selection.type === "plugins")) return selection;
    throw new Error(failure!.detail);
  }

  /**
   * Why the node is not ready, until a configuration first appears. A later failure leaves the node ready, because its
   * running pods still work and would otherwise be evicted.
   */
  get notReady(): string | undefined {
    return this.#hasBeenInstalled ? undefined : this.failure?.detail;
  }

  /** Calls `listener` once `notReady` has cleared. */
  onInstalled(listener: () => void): void {
    void this.#installed.promise.then(listener);
  }

  /** Updates the fields. Never rejects. Asking the plugins for their status can take a minute if one hangs. */
  async refresh({ asksPlugins } = { asksPlugins: true }): Promise<void> {
    const { directories, hasBuiltInNetwork } = this.#options;
    try {
      const { selection, ignored, pluginTypes } = this.#read();
      const why = hasBuiltInNetwork ? "does not use kubun's plugin" : "uses kubun's plugin, which is turned off";
      this.ignored = ignored.map((name) => ({
        code: "CniConfigIgnored",
        detail: `${join(directories.configuration, name)} ${why}.`,
      }));
      this.pluginTypes = pluginTypes;
      const failure = this.#failureOf(selection);
      if (selection.type !== "missing") this.#markInstalled();
      if (asksPlugins && failure === undefined && selection.type === "plugins")
        await new PluginExecutor(this.#options).checkStatus(selection.list);
      this.failure = failure;
    } catch (error) {
      this.#markInstalled();
      this.failure = { code: "CniNotWorking", detail: errorMessage(error) };
    }
  }

  #markInstalled(): void {
    this.#hasBeenInstalled = true;
    this.#installed.resolve();
  }

  #read(): CniConfiguration {
    const { directories, agentCommand, hasBuiltInNetwork } = this.#options;
    const configuration = selectCniConfiguration(readConfigFiles(directories), hasBuiltInNetwork);
    // On a machine without /etc/cni, nothing would read the files.
    if (!hasBuiltInNetwork || !existsSync(dirname(directories.configuration))) return configuration;
    try {
      installBuiltInPlugin(directories, agentCommand);
    } catch (error) {
      // /etc and /opt are read-only on some distributions, which matters only once the plugin has to be executed.
      if (configuration.selection.type === "plugins") throw error;
    }
    return configuration;
  }

  #failureOf(selection: CniSelection): ConfigurationProblem | undefined {
    const { directories } = this.#options;
    const { configuration, plugins } = directories;
    switch (selection.type) {
      case "in-process":
        return undefined;
      case "missing":
        return { code: "CniNotInstalled", detail: `no CNI plugin is configured in ${configuration}` };
      case "invalid":
        return { code: "CniNotWorking", detail: `invalid CNI configuration in ${configuration}: ${selection.reason}` };
      case "plugins": {
        const missing = selection.list.plugins.find(({ type }) => findPlugin(directories, type) === undefined);
        const path = join(configuration, selection.file);
        return (
          missing && {
            code: "CniNotWorking",
            detail: `${path} needs the CNI plugin "${missing.type}", which is not in ${plugins[0]}`,
          }
        );
      }
    }
  }
}
