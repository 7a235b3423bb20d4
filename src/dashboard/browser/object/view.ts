import type { ComponentType } from "preact";
import type { KubeObject } from "#api/index.ts";
import type { Resource } from "../../model/resources.ts";
import type { IconName } from "../components/icon.tsx";
import type { Selection } from "../state/lists.ts";

export interface ViewProps<T extends KubeObject = KubeObject> {
  readonly resource: Resource;
  readonly object: T;
}

export interface Action {
  readonly icon: IconName;
  readonly label: string;
  readonly isDisabled?: boolean;
  /** Asks a question, or makes the change at once and resolves with the message of its success. */
  readonly run: () => Promise<string | void> | void;
}

/** A View says what the page of an object shows besides the parts that all kinds have. */
export interface View<T extends KubeObject> {
  /** `Status` is shown beside the name. */
  readonly Status?: ComponentType<ViewProps<T>>;
  readonly actionsOf?: (props: ViewProps<T>) => readonly Action[];
  readonly Summary?: ComponentType<ViewProps<T>>;
  /** Returns the pods of the tabs for logs and terminal, or undefined if the object has none. */
  readonly podsOf?: (object: T) => Selection | undefined;
}
