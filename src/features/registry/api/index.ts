/** Returns the namespace that owns the repository in a request path, if any. */
export const repositoryNamespaceOf = (path: string): string | undefined => /^\/v2\/ns\/([^/]+)\//.exec(path)?.[1];
