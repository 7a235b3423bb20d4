import { useState } from "preact/hooks";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { Button, Card } from "../components/basics.tsx";
import { runWithToast } from "../components/dialogs.tsx";
import { t } from "../state/preferences.ts";
import type { KindView } from "./view.ts";

export const configMapView: KindView<ConfigMap> = {
  Summary: ({ object: { data = {}, binaryData = {} } }) => (
    <>
      {Object.entries(data).map(([key, text]) => (
        <Entry key={key} name={key} text={text} />
      ))}
      {Object.entries(binaryData).map(([key, encoded]) => (
        <Entry key={key} name={key} text={decode(encoded)} />
      ))}
    </>
  ),
};

export const secretView: KindView<Secret> = {
  Summary: ({ object: { data = {} } }) => (
    <>
      {Object.entries(data).map(([key, encoded]) => (
        <Entry key={key} name={key} text={decode(encoded)} isSecret />
      ))}
    </>
  ),
};

/** Decodes base64 to text, or returns the byte count if the data is binary. */
function decode(encoded: string): string | number {
  const bytes = Uint8Array.fromBase64(encoded ?? "");
  const text = new TextDecoder().decode(bytes);
  return /[\0\ufffd]/.test(text) ? bytes.length : text;
}

function Entry({
  name,
  text,
  isSecret,
}: {
  readonly name: string;
  readonly text: string | number;
  readonly isSecret?: boolean;
}) {
  const [isShown, setShown] = useState(!isSecret);
  if (typeof text === "number")
    return (
      <Card title={name}>
        <p class="card-foot">{t.binary(formatBinaryBytes(text))}</p>
      </Card>
    );
  const buttons = (
    <div class="actions">
      {isSecret && (
        <Button icon="show" isPressed={isShown} onClick={() => setShown(!isShown)}>
          {t.show}
        </Button>
      )}
      <Button
        icon="copy"
        label={t.copy}
        onClick={() => runWithToast(navigator.clipboard.writeText(text).then(() => t.copied))}
      />
    </div>
  );
  return (
    <Card title={name} aside={buttons}>
      {isShown && <pre class="value">{text}</pre>}
    </Card>
  );
}
