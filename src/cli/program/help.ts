/** Help layout for 80-column terminals. A long flag's description starts on the next line. */
import { Help, type HelpConfiguration } from "commander";

const flagColumnsMax = 30;
/** Spacing before a flag, and between a flag and its description. */
const gap = "  ";

export const helpLayout: HelpConfiguration = {
  subcommandTerm: (command) => command.name(),
  optionDescription: (option) => option.description,
  padWidth: (command, helper) => Math.min(Help.prototype.padWidth.call(helper, command, helper), flagColumnsMax),
  formatItem(term, termWidth, description, helper) {
    const format = (text: string): string =>
      Help.prototype.formatItem.call(helper, text, termWidth, description, helper);
    return helper.displayWidth(term) <= termWidth ? format(term) : `${gap}${term}\n${format("")}`;
  },
};
