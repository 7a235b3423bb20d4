/** A flag of `agent up` and `agent join`. */
export interface NodeFlag {
  /** A flag without a `<value>` is a switch, whose text is `true` when it is given. */
  readonly flag: `--${string}`;
  readonly description: string;
  /** Lists the flag at the top of `--help`. Keep these to about a dozen. */
  readonly isCommon?: true;
  /** Hides the flag from `--help`. */
  readonly isRare?: true;
  /**
   * Used when neither the command line nor the file sets a value. A function can look up the text of other flags by
   * name.
   */
  readonly default?: string | ((textOf: (flag: string) => string) => string);
  /** The allowed values, which shell completion offers. */
  readonly choices?: readonly string[];
  /** Converts the text, or throws ConfigError. */
  readonly read?: (text: string, flag: string) => unknown;
  /** Replaces `read` for flags that are repeatable and accept comma-separated values. */
  readonly readList?: (texts: readonly string[], flag: string) => unknown;
}
