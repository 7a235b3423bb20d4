/** The user name and groups of a ServiceAccount, as in upstream Kubernetes. */

export const serviceAccountPrefix = "system:serviceaccount:";

/** With an empty name, returns the prefix of all of the namespace's accounts. */
export const serviceAccountUsername = (namespace: string, name: string): string =>
  `${serviceAccountPrefix}${namespace}:${name}`;

export const serviceAccountGroups = (namespace: string): readonly string[] => [
  "system:serviceaccounts",
  `system:serviceaccounts:${namespace}`,
  "system:authenticated",
];
