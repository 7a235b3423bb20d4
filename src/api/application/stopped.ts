/** How a stopped workload is marked, so that Compose, the dashboard and a restore can start each other's workloads. */

/** No node has this label. A DaemonSet is stopped by selecting it. */
export const stoppedNodeLabel = "compose.kubun.dev/stopped";

/** The number of replicas that `agent compose start` gives a stopped Deployment. */
export const composeReplicasAnnotation = "compose.kubun.dev/replicas";

/** On any other stopped workload, the number of replicas that it had. */
export const replicasBeforeStopAnnotation = "kubun.dev/replicas-before-stop";

/** On a suspended Job: a rollback has restored it without running it, and no user has stopped it. */
export const skippedJobAnnotation = "compose.kubun.dev/skipped";
