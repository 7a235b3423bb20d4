/**
 * Declares the arguments and flags of a command. Their types are inferred from the declaration, so code that reads a
 * renamed or missing flag does not compile.
 *
 * @example
 * const syntax = defineCommand("test <name>", "send a test message")
 *   .option("--quiet", "print nothing")
 *   .examples("agent alert test phone");
 *
 * type Options = OptionsOf<typeof syntax>; // { readonly quiet?: true }
 *
 * export const testCommand = syntax.runs("non-destructive", sendTest);
 *
 * async function sendTest(io: Io, name: string, options: Options): Promise<void> { … }
 */
import type { InferCommandArguments, InferOptions } from "@commander-js/extra-typings";
import { UsageError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { type AgentCommand, type Effect, oneOf } from "./command.ts";
import type { Consent, Plan } from "./plan.ts";

export interface CommandDefinition {
  readonly name: string;
  /** Adds the help text, the arguments, the flags and the action to an empty command. */
  readonly configure: (command: AgentCommand, io: Io) => void;
  readonly subcommands: readonly CommandEntry[];
}

/** A command whose module is imported only if the command line needs it. */
export interface LazyCommand {
  readonly name: string;
  readonly load: () => Promise<CommandDefinition>;
  /** Hides the command from help and completion. */
  readonly isHidden?: true;
}

export type CommandEntry = CommandDefinition | LazyCommand;

/**
 * The parsed flags of a command. `Forwarded` lists flags that the command passes on to a helper with optional fields.
 * The compiler could not otherwise notice that such a flag is missing.
 */
export type OptionsOf<
  Declared extends { readonly parsed: object },
  Forwarded extends keyof Declared["parsed"] = never,
> = Readonly<Declared["parsed"] & Pick<Declared["parsed"], Forwarded>>;

/**
 * Starts a command declaration.
 *
 * @param usage the name and arguments, such as `get [resource...]`
 * @param summary the line in the command list
 * @param description the `--help` text; defaults to the summary as a sentence
 */
export function defineCommand<Usage extends string>(
  usage: Usage,
  summary: string,
  description = `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`,
): Syntax<InferCommandArguments<Usage>, {}> {
  const [name = "", ...parameters] = usage.split(" ");
  return new Syntax(name, [
    (command) => {
      command.summary(summary).description(description);
      command.showHelpAfterError(`Run "${command.path()} --help" for its flags and examples.`);
      for (const parameter of parameters) command.argument(parameter);
    },
  ]);
}

/** Starts a set of flags that several commands can add with `with`. */
export function defineFlags(): Syntax<[], {}> {
  return new Syntax("", []);
}

type Step = (command: AgentCommand) => void;

/** Adds a flag to `Options`. `Value` replaces `string` as the type of its value. */
type WithFlag<Options, Flag extends string, Value = undefined, Default = undefined> = InferOptions<
  Options,
  Flag,
  Default,
  Value,
  false,
  Value
>;

/**
 * An immutable builder. It wraps commander instead of extending the typed `Command`, whose methods return the base
 * class and would drop our own methods from the chain.
 */
class Syntax<Args extends unknown[], Options> {
  /** Exists only as a type, for `OptionsOf`. */
  declare readonly parsed: Options;
  readonly #name: string;
  readonly #steps: readonly Step[];

  constructor(name: string, steps: readonly Step[]) {
    this.#name = name;
    this.#steps = steps;
  }

  option<Flag extends string>(flag: Flag, description: string): Syntax<Args, WithFlag<Options, Flag>> {
    return this.#then((command) => command.option(flag, description));
  }

  /** Adds a flag that `--help` does not list. */
  hiddenOption<Flag extends string>(flag: Flag): Syntax<Args, WithFlag<Options, Flag>> {
    return this.#then((command) => command.addOption(command.createOption(flag).hideHelp()));
  }

  optionWithDefault<Flag extends string>(
    flag: Flag,
    description: string,
    value: string,
  ): Syntax<Args, WithFlag<Options, Flag, string, string>> {
    return this.#then((command) => command.option(flag, description, value));
  }

  /** Adds a flag that accepts only these words. `preset` is its value if the user gives the flag without one. */
  choice<Flag extends string, Word extends string>(
    flag: Flag,
    description: string,
    words: readonly Word[],
    preset?: NoInfer<Word>,
  ): Syntax<Args, WithFlag<Options, Flag, Word>> {
    return this.#then((command) => {
      const option = command.createOption(flag, description).argParser(oneOf(flag, words));
      command.addOption(preset === undefined ? option : option.preset(preset));
    });
  }

  /** Adds a flag whose values are collected in an array, which is empty by default. */
  repeatable<Flag extends string>(
    flag: Flag,
    description: string,
  ): Syntax<Args, WithFlag<Options, Flag, readonly string[], readonly string[]>> {
    const collect = (value: string, before: readonly string[]) => [...before, value];
    return this.#then((command) => command.option(flag, description, collect, []));
  }

  outputs<Format extends string>(...formats: readonly Format[]): Syntax<Args, Options & { output?: Format }> {
    return this.choice("-o, --output <format>", formats.join(", "), formats).#retyped();
  }

  dryRuns(): Syntax<Args, Options & typeof dryRunFlag.parsed> {
    return this.with(dryRunFlag);
  }

  /** Adds the flags of commands that connect to the cluster. */
  connected(): Syntax<Args, Options & typeof connectionFlags.parsed> {
    return this.with(connectionFlags);
  }

  /** Adds the connection flags of a command that mirrors kubectl, which can also impersonate a user. */
  kubectlConnected(): Syntax<Args, Options & typeof connectionFlags.parsed> {
    return this.connected().#then(addImpersonationFlags);
  }

  /** Adds a set of flags that was declared with `defineFlags`. */
  with<More>(flags: Syntax<[], More>): Syntax<Args, Options & More> {
    return new Syntax(this.#name, [...this.#steps, ...flags.#steps]);
  }

  /** Makes the flags of the parent command known to the compiler. The parent parses them. */
  inherits<More>(_flags: Syntax<[], More>): Syntax<Args, Options & More> {
    return this.#retyped();
  }

  /** Adds a second name, such as `ns` for `namespace`. */
  alias(name: string): Syntax<Args, Options> {
    return this.#then((command) => command.alias(name));
  }

  /** Replaces the generated text after the command's name in the first line of `--help`. */
  usage(text: string): Syntax<Args, Options> {
    return this.#then((command) => command.usage(text));
  }

  examples(...lines: readonly string[]): Syntax<Args, Options> {
    return this.#then((command) => {
      const title = lines.length === 1 ? "Example" : "Examples";
      const program = command.root().name();
      const text = lines.map((line) => `  ${line.replace(/(?<=^|\| )agent(?= )/g, program)}`).join("\n");
      command.addHelpText("after", `\n${title}:\n${text}`);
    });
  }

  /** On other systems, the command and its subcommands fail with a pointer to `agent local create`. */
  needsLinux(): Syntax<Args, Options> {
    return this.#then((command) =>
      command.hook("preAction", () => {
        if (process.platform === "linux") return;
        throw new UsageError(`"${command.path()}" needs Linux; here, "agent local create" starts a cluster in Docker`);
      }),
    );
  }

  /** Escape hatch to commander's other settings. Flags added here are untyped. */
  configure(step: Step): Syntax<Args, Options> {
    return this.#then(step);
  }

  /**
   * Completes a command declaration. The action receives the arguments and then the flags, including flags given before
   * the command name. It may return an exit code. It does not run if the first argument is one of `subcommands`.
   *
   * @param effect `destructive` only if the command follows the conventions of kubectl or Docker; otherwise use `plans`
   */
  runs(
    effect: Effect,
    action: (io: Io, ...input: [...Args, Options]) => Promise<number | void> | number | void,
    subcommands: readonly CommandEntry[] = [],
  ): CommandDefinition {
    const configure = (command: AgentCommand, io: Io): void => {
      this.#applyTo(command);
      command.effect = effect;
      command.action(async () => {
        const code = await action(io, ...this.#inputOf(command));
        if (typeof code === "number") command.root().exitCode = code;
      });
    };
    return { name: this.#name, configure, subcommands };
  }

  /**
   * Completes the declaration of a destructive command, and adds `--dry-run`, `--yes` and `-o`. `makePlan` receives the
   * same input as the action of `runs`, but must change nothing.
   */
  plans(makePlan: (io: Io, ...input: [...Args, Options & Consent]) => Plan | Promise<Plan>): CommandDefinition {
    const syntax = this.with(planFlags).#retyped<Options & Consent>();
    const configure = (command: AgentCommand, io: Io): void => {
      syntax.#applyTo(command);
      command.effect = "destructive";
      command.returnsPlan = true;
      command.action(async () => {
        // Every run of `agent` loads this file, and should not pay for the YAML printer.
        const { executePlan } = await import("./plan.ts");
        const input = syntax.#inputOf(command);
        command.root().exitCode = await executePlan(io, command.flags(), (own) => makePlan(own, ...input));
      });
    };
    return { name: this.#name, configure, subcommands: [] };
  }

  /** Completes the declaration of a command group, such as `agent token`. Help lists the subcommands in this order. */
  subcommands(subcommands: readonly CommandEntry[]): CommandDefinition {
    const configure = (command: AgentCommand): void => {
      this.#applyTo(command);
      command.helpCommand(false);
    };
    return { name: this.#name, configure, subcommands };
  }

  /** commander has parsed the command line with the same declarations from which these types are inferred. */
  #inputOf(command: AgentCommand): [...Args, Options] {
    return [...command.processedArgs, command.flags()] as [...Args, Options];
  }

  #applyTo(command: AgentCommand): void {
    for (const step of this.#steps) step(command);
  }

  #then<Next>(step: Step): Syntax<Args, Next> {
    return new Syntax(this.#name, [...this.#steps, step]);
  }

  #retyped<Next>(): Syntax<Args, Next> {
    return new Syntax(this.#name, this.#steps);
  }
}

/** The flags of `connected`, for a command that declares `--data-dir` itself. */
export const kubeconfigFlags = defineFlags()
  .option("-n, --namespace <name>", "namespace (default: the kubeconfig's, or default)")
  .option("--kubeconfig <file>", "kubeconfig (default: $KUBECONFIG, this node's, ~/.kube/config)")
  .option("--context <name>", "kubeconfig context (default: the current context)");

/** The flag for commands that operate on this machine's node. */
export const dataDirFlag = defineFlags().option("--data-dir <dir>", "data directory of the node");

const connectionFlags = kubeconfigFlags.option(
  "--data-dir <dir>",
  "data directory of the node (default: the node that wrote the kubeconfig)",
);

const planFlags = defineFlags()
  .option("--dry-run", "only show what would change")
  .option("-y, --yes", "do not ask for confirmation")
  .outputs("table", "json", "yaml");

const dryRunFlag = defineFlags().choice(
  "--dry-run [mode]",
  "none, client or server: validate without changing anything (client if no value is given)",
  ["none", "client", "server"],
  "client",
);

/** The values are stored under the names of `ConnectionOptions`, because `--as` means a new name in other commands. */
function addImpersonationFlags(command: AgentCommand): void {
  const user = command.createOption("--as <user>", "user to impersonate");
  user.attributeName = () => "impersonatedUser";
  const groups = command.createOption("--as-group <group>", "with --as: group to impersonate");
  groups.attributeName = () => "impersonatedGroups";
  groups.argParser((group, before: readonly string[] = []) => [...before, group]);
  command.addOption(user).addOption(groups);
}
