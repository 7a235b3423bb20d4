/**
 * With the value `true`, a Job stops blocking its CronJob once its outcome is known and its pods are overdue to
 * terminate. A pod on a dead node never finishes terminating.
 */
export const ignoreLostPodsAnnotation = "kubun.dev/ignore-lost-pods";
