/** The manifests of drivers and of log collectors expect these directories. */
export const usualDriverDirectory = "/var/lib/kubelet";
export const usualPodLogs = "/var/log/pods";
