/**
 * Interns filter statuses as integer codes, so that the statuses of thousands of nodes fit in a typed array. There are
 * only a few distinct statuses. Pure.
 */
import type { FilterStatus } from "../../plugins/plugin.ts";
import type { PluginName } from "../../configuration/profile.ts";

export interface PluginStatus extends FilterStatus {
  readonly plugin: PluginName;
}

/** Status code: the node fits. */
export const nodeFitsStatus = 0;
/** Status code: the slot has no node. */
export const emptySlotStatus = -1;

export class FilterStatuses {
  readonly #list: PluginStatus[] = [{ plugin: "", reasons: [], isResolvable: false }];
  readonly #codes = new Map<string, number>();
  #hasErrors = false;

  codeOf(plugin: PluginName, { reasons, isResolvable, isError = false }: FilterStatus): number {
    const key = `${plugin};${isResolvable};${reasons.join(";")}`;
    let code = this.#codes.get(key);
    if (code === undefined) {
      code = this.#list.push({ plugin, reasons, isResolvable, isError }) - 1;
      this.#hasErrors ||= isError;
      this.#codes.set(key, code);
    }
    return code;
  }

  isResolvable(code: number): boolean {
    return code > 0 && this.#list[code]!.isResolvable;
  }

  /** Returns whether any status so far has been an error. */
  get hasErrors(): boolean {
    return this.#hasErrors;
  }

  get size(): number {
    return this.#list.length;
  }

  get(code: number): PluginStatus {
    return this.#list[code]!;
  }
}
