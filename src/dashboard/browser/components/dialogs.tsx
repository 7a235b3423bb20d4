/** Confirmation dialogs and toast messages. */
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { dismissToast, toastMessages, showToast } from "../state/messages.ts";
import { describeError, t } from "../state/preferences.ts";
import { hasTypedText } from "../state/unsaved.ts";
import { Button, ErrorNotice, FormField, type ChildrenProps } from "./basics.tsx";
import { Icon, statusToneIcons } from "./icon.tsx";

interface ModalProps extends ChildrenProps {
  readonly label: string;
  readonly look?: "palette" | "wide" | undefined;
  readonly onClose: () => void;
}

/** Uses the native dialog element, so the browser traps focus, closes it on Escape, and restores focus afterwards. */
export function Modal({ label, look, onClose, children }: ModalProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    element.querySelector("input")?.select();
    return () => element.close();
  }, []);
  const onMouseDown = ({ target, detail }: MouseEvent) =>
    target === dialog.current && detail < 2 && !hasTypedText(dialog.current) && onClose();
  const onKeyDown = (event: KeyboardEvent) => {
    // Browsers do not let a page refuse every `cancel` event.
    if (event.key === "Escape" && hasTypedText(dialog.current) && !confirm(t.closePrompt)) event.preventDefault();
  };
  return (
    <dialog
      ref={dialog}
      class={look}
      aria-label={label}
      onCancel={onClose}
      onKeyDown={onKeyDown}
      onMouseDown={onMouseDown}
    >
      {children}
    </dialog>
  );
}

export interface Confirmation {
  readonly title: string;
  readonly text?: ComponentChildren;
  /** Content to review, such as a diff. It makes the dialog wider. */
  readonly details?: ComponentChildren;
  readonly fields?: readonly { readonly name: string; readonly label: string; readonly value: string | number }[];
  /** Label of the confirm button. */
  readonly verb: string;
  readonly isDangerous?: boolean;
  /** Receives the field values by name and returns the success message, if any. If it rejects, the dialog stays open. */
  readonly act: (values: Readonly<Record<string, string>>) => Promise<string | void>;
}

const confirmation = signal<Confirmation | undefined>(undefined);

export const showConfirmation = (next: Confirmation): void => {
  confirmation.value = next;
};

export function ConfirmationHost() {
  return confirmation.value ? <ConfirmationDialog {...confirmation.value} /> : null;
}

function ConfirmationDialog({ title, text, details, fields = [], verb, isDangerous, act }: Confirmation) {
  const close = () => (confirmation.value = undefined);
  const { submit, isBusy, error } = useSubmit(async (values) => {
    const message = await act(values);
    if (message) showToast(message);
    // The action may have asked a further question.
    if (confirmation.value?.act === act) close();
  });
  return (
    <Modal label={title} look={details ? "wide" : undefined} onClose={close}>
      <form class="form" onSubmit={submit}>
        <h2>{title}</h2>
        {text && <div class="muted">{text}</div>}
        {details}
        {fields.map(({ name, label, value }) => (
          <FormField key={name} label={label}>
            {(ids) =>
              typeof value === "number" ? (
                <input {...ids} name={name} defaultValue={value} required type="number" min={0} />
              ) : (
                <input {...ids} name={name} defaultValue={value} required spellcheck={false} />
              )
            }
          </FormField>
        ))}
        <ErrorNotice error={error} />
        <div class="actions end">
          <Button onClick={close}>{t.cancel}</Button>
          <Button look={isDangerous ? "danger" : "primary"} isDisabled={isBusy}>
            {verb}
          </Button>
        </div>
      </form>
    </Modal>
  );
}

/** Runs one async action at a time, and tracks its error. */
export function useAsyncAction() {
  const [state, setState] = useState<{ readonly isBusy: boolean; readonly error?: unknown }>({ isBusy: false });
  // The state changes only with the next render, which two events can precede.
  const isRunning = useRef(false);
  const end = (error?: unknown) => {
    isRunning.current = false;
    setState({ isBusy: false, error });
  };
  const run = (work: () => Promise<unknown>) => {
    if (isRunning.current) return;
    isRunning.current = true;
    setState({ isBusy: true });
    work().then(() => end(), end);
  };
  return { ...state, run };
}

/** `act` receives the form's field values by name. */
export function useSubmit(act: (values: Readonly<Record<string, string>>) => Promise<unknown>) {
  const { run, ...state } = useAsyncAction();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const values = Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement));
    run(() => act(values as Record<string, string>));
  };
  return { ...state, submit };
}

/** Shows a toast with the message that `work` returns, or with its error. */
export async function runWithToast(work: Promise<string | void> | void): Promise<void> {
  try {
    const message = await work;
    if (message) showToast(message);
  } catch (error) {
    showToast(describeError(error), "bad");
  }
}

export function ToastList() {
  return (
    <div class="toasts" role="status">
      {toastMessages.value.map((message) => (
        <div key={message} class={`toast ${message.tone}`}>
          <Icon name={statusToneIcons[message.tone]} />
          <span>{message.text}</span>
          {message.undo && (
            <Button onClick={() => runWithToast(Promise.resolve(message.undo!()).finally(() => dismissToast(message)))}>
              {t.undo}
            </Button>
          )}
          <Button look="quiet" icon="close" label={t.close} onClick={() => dismissToast(message)} />
        </div>
      ))}
    </div>
  );
}
