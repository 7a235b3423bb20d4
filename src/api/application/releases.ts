/** Labels the objects that record an application's releases. The value names the application. */
export const releaseOfLabel = "kubun.dev/release-of";

/** On a ConfigMap with `releaseOfLabel`: the comma-separated images that the cluster must keep for a rollback. */
export const retainedImagesAnnotation = "kubun.dev/retained-images";

/** On a workload and its revisions: the text that `rollout history` shows. */
export const changeCauseAnnotation = "kubernetes.io/change-cause";

/** On a pod template whose loaded image has no single digest: its IDs, so that deploying a new load replaces the pods. */
export const imageIdsAnnotation = "kubun.dev/image-ids";

/** Names the Compose project that an object belongs to. */
export const composeProjectLabel = "compose.kubun.dev/project";

/** On the Secret with a Compose project's stored variables: the project. */
export const composeVariablesLabel = "compose.kubun.dev/variables-of";

/** On a pod template: a new time replaces the pods. */
export const restartedAtAnnotation = "kubectl.kubernetes.io/restartedAt";

/** On the claim of an anonymous volume: the Compose service that it was created for. */
export const anonymousVolumeAnnotation = "compose.kubun.dev/anonymous-volume-of";

/** On one workload of an application whose automatic rollback was stopped: the number of the release to restore. */
export const mixedReleaseAnnotation = "kubun.dev/mixed-release";
