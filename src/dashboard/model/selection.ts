/** A Selection narrows a list of objects. */
export interface Selection {
  /** The default is the namespace that the user has chosen. An empty string selects all. */
  readonly namespace?: string | undefined;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
}
