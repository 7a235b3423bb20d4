/** The directories that driver and log collector manifests expect. */
export const standardKubeletDirectory = "/var/lib/kubelet";
export const standardPodLogDirectory = "/var/log/pods";
