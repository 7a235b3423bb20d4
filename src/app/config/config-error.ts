/** A problem with a flag, the configuration file or the data directory. The message tells the user what to do. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
}

/** The node has left its cluster, so a service manager must not start it again. */
export class NodeLeftError extends ConfigError {}
