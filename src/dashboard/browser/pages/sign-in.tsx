import { Button, CopyableCommand, FormField, Notice } from "../components/basics.tsx";
import { useSubmit } from "../components/dialogs.tsx";
import { Logo } from "../components/icon.tsx";
import { Preferences } from "../components/preferences.tsx";
import { t } from "../state/preferences.ts";
import { isLocalDashboard, signIn, type SignOutReason } from "../state/session.ts";

export function SignIn({ reason }: { readonly reason: SignOutReason | undefined }) {
  const { submit, isBusy } = useSubmit(({ token = "" }) => signIn(token.trim()));
  return (
    <main class="sign-in">
      <div class="card form">
        <h1 class="brand">
          <Logo />
          {t.signInTitle}
        </h1>
        {reason && <Notice tone="bad">{t.signOutReasons[reason]}</Notice>}
        {isLocalDashboard ? (
          <p>{t.signInByLink}</p>
        ) : (
          <>
            <p>{t.signInByCommand}</p>
            <CopyableCommand text="agent dashboard" />
            <form class="form divided" onSubmit={submit}>
              <FormField label={t.token} hint={t.tokenHint}>
                {(ids) => <input {...ids} name="token" type="password" autocomplete="off" required />}
              </FormField>
              <Button look="primary" isDisabled={isBusy}>
                {t.signIn}
              </Button>
            </form>
          </>
        )}
      </div>
      <div class="actions">
        <Preferences />
      </div>
    </main>
  );
}
