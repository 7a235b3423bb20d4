import type { ComponentType } from "preact";
import type { KubeObject } from "#api/index.ts";
import type { Resource } from "../../model/resources.ts";
import type { IconName } from "../components/icon.tsx";
import type { ListSelector } from "../state/lists.ts";
import type { Permission } from "../state/permissions.ts";

export interface KindViewProps<T extends KubeObject = KubeObject> {
  readonly resource: Resource;
  readonly object: T;
}

export interface ObjectAction {
  readonly icon: IconName;
  readonly label: string;
  readonly isDisabled?: boolean;
  /** Defaults to patching the object. */
  readonly needs?: Permission;
  /** Opens a confirmation dialog, or makes the change immediately and returns the success message. */
  readonly run: () => Promise<string | void> | void;
}

/** The kind-specific parts of an object's detail page. */
export interface KindView<T extends KubeObject> {
  /** Shown next to the name. */
  readonly Status?: ComponentType<KindViewProps<T>>;
  readonly actionsOf?: (props: KindViewProps<T>) => readonly ObjectAction[];
  readonly Summary?: ComponentType<KindViewProps<T>>;
  /** Selects the pods for the Logs and Terminal tabs. Returns undefined if the object has none. */
  readonly podsOf?: (object: T) => ListSelector | undefined;
}
