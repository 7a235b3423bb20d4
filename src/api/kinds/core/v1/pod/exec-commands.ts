/**
 * Commands for `pods/exec` that kubun implements itself (docs/internals/security.md#running-a-command-as-another-user).
 * They are commands rather than parameters, so that admission and the audit log see them, and other clusters reject
 * them instead of ignoring them.
 */

/** `kubun.dev/run-as USER[:GROUP] COMMAND…` runs a command as another user. */
export const runAsCommand = "kubun.dev/run-as";

/** `kubun.dev/signal SIGNAL` sends a signal, such as `SIGHUP`, to the container's main process. */
export const signalCommand = "kubun.dev/signal";

/**
 * `kubun.dev/volume ACTION` works on the first volume of a pod whose container has the option `mountOnly`
 * (docs/internals/volumes.md#the-order-of-an-import). Archives are in the tar format.
 *
 * - `is-empty` prints `true` or `false`.
 * - `export` prints an archive.
 * - `import` fills an empty volume from the archive on stdin, which may be compressed with gzip.
 * - `replace` does the same for any volume, and prints the directory in which it has set the old files aside, if any.
 */
export const volumeCommand = "kubun.dev/volume";
