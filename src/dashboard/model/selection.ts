/** Filters a list of objects. */
export interface ListSelector {
  /** Defaults to the selected namespace. An empty string selects all. */
  readonly namespace?: string | undefined;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
}
