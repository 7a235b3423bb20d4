// The bundler's polyfill for node:path has POSIX behavior, but is not available as node:path/posix.
export * from "node:path";
