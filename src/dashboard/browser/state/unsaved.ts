/** Knows whether the page holds text that the cluster does not have. Nothing is stored, because it may be a Secret. */
import { useLayoutEffect } from "preact/hooks";
import { t } from "./preferences.ts";

const editors = new Set<object>();

/** For an editor that is no plain form. A form with `data-tracked` reports its state here too. */
export function useUnsavedWork(isUnsaved: boolean): void {
  useLayoutEffect(() => {
    const editor = {};
    if (isUnsaved) editors.add(editor);
    return () => editors.delete(editor);
  }, [isUnsaved]);
}

const fields = "form:not([data-tracked]) :is(textarea, input:not([type=checkbox], [type=radio], [type=search]))";

export const hasTypedText = (within: ParentNode | null): boolean =>
  [...(within?.querySelectorAll<HTMLInputElement>(fields) ?? [])].some((each) => each.value !== each.defaultValue);

export const hasUnsavedWork = (within: ParentNode | null): boolean => editors.size > 0 || hasTypedText(within);

/** Asks if the page has unsaved work. A dialog does not count, because it outlives the page. */
export const mayLeavePage = (): boolean => !hasUnsavedWork(document.querySelector("main")) || confirm(t.discardPrompt);
