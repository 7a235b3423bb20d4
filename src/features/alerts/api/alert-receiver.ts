/** AlertReceiver: a webhook that is notified when a cluster problem starts or is resolved. */
import {
  conditionsProperty,
  defineBundledKind,
  describedStringProperty,
  arrayProperty,
  objectProperty,
  readyColumn,
  stringProperty,
} from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";
import type { Condition } from "#api/types/meta.v1.ts";

const alertFormats = ["ntfy", "slack", "alertmanager", "heartbeat"] as const;
export type AlertFormat = (typeof alertFormats)[number];

/** Namespace of the Secret that holds the URL, under the key `url`. */
export const alertSecretNamespace = "kube-system";

export interface AlertReceiver extends LiveObject {
  readonly spec: {
    readonly format: AlertFormat;
    readonly secretName: string;
    readonly minSeverity?: SentAlert["severity"];
    readonly testRequest?: string;
  };
  readonly status?: AlertReceiverStatus;
}

export interface AlertReceiverStatus {
  /** The alerts that have been sent to the receiver and not yet resolved. */
  readonly alerts?: readonly SentAlert[];
  readonly lastSentTime?: string;
  /** The `spec.testRequest` whose result is in the Ready condition. */
  readonly testRequest?: string;
  readonly conditions?: Condition[];
}

export interface SentAlert {
  /** `id` and `code` come from the problem. */
  readonly id: string;
  readonly code: string;
  readonly severity: "critical" | "warning";
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string;
  readonly summary: string;
  readonly startTime: string;
  /** The sentence that names the affected application. */
  readonly effect?: string;
  /** Identifies the critical consequences and the outages, each after its namespace. A new one causes an update. */
  readonly consequences?: readonly string[];
}

const severity = { ...stringProperty, enum: ["warning", "critical"] };
const alert = {
  id: stringProperty,
  code: stringProperty,
  severity,
  kind: stringProperty,
  name: stringProperty,
  summary: stringProperty,
  startTime: stringProperty,
};

export const { reference: alertReceivers, definition: alertReceiverDefinition } = defineBundledKind<AlertReceiver>({
  kind: "AlertReceiver",
  plural: "alertreceivers",
  namespaced: false,
  description: "A webhook that is notified when a cluster problem starts or is resolved.",
  columns: [{ name: "Format", type: "string", jsonPath: ".spec.format" }, readyColumn],
  spec: objectProperty(
    {
      format: {
        ...describedStringProperty(
          "The message format. A heartbeat receiver gets no alerts, but a GET request every minute.",
        ),
        enum: [...alertFormats],
      },
      secretName: {
        ...describedStringProperty(
          `Name of the Secret in ${alertSecretNamespace} that holds the webhook URL under the key url.`,
        ),
        pattern: "^[a-z0-9][-a-z0-9.]{0,252}$",
      },
      minSeverity: { ...severity, description: "The lowest severity to send. With critical, warnings are not sent." },
      testRequest: { ...describedStringProperty("Changing this value sends a test message."), maxLength: 100 },
    },
    ["format", "secretName"],
  ),
  status: objectProperty({
    alerts: arrayProperty(
      objectProperty(
        { ...alert, namespace: stringProperty, effect: stringProperty, consequences: arrayProperty(stringProperty) },
        Object.keys(alert),
      ),
    ),
    lastSentTime: stringProperty,
    testRequest: stringProperty,
    conditions: conditionsProperty,
  }),
});
