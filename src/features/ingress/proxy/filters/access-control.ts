/**
 * Decides whether a request may reach its backend, based on IP allow and deny lists, basic auth and an auth subrequest.
 */
import type { Clock } from "#lib/base/index.ts";
import type { Header } from "#lib/http/index.ts";
import type { AccessPolicy, ForwardAuth } from "../../api/routing/index.ts";
import { errorReply, type LocalReply, redirectTo, withHeaders } from "../local-replies.ts";
import { isInCidrs } from "../request/forwarded.ts";
import { expandRequestTemplate, headerOf, type ProxyRequest } from "../request/request.ts";
import { withoutHeaders } from "./filters.ts";
import type { AuthResponse } from "./forward-auth.ts";
import { type PasswordHashes, PasswordVerifier, type PasswordCheckResult } from "./passwords.ts";
import type { ReferencedData } from "./referenced-data.ts";

/** An allowed request, with the headers to add for the backend and the cookies to send to the client. */
export interface AccessAllowed {
  readonly headers: readonly Header[];
  readonly cookies: readonly Header[];
}

export type RouteAccessDecision = AccessAllowed | LocalReply;

export interface AccessControlOptions {
  readonly clock: Clock;
  readonly hashes: PasswordHashes;
  readonly data: Pick<ReferencedData, "users">;
  /**
   * Sends the auth subrequest. Returns undefined if there is no response. `signal` aborts when the client disconnects.
   */
  readonly ask: (request: ProxyRequest, auth: ForwardAuth, signal: AbortSignal) => Promise<AuthResponse | undefined>;
}

const admitted: AccessAllowed = { headers: [], cookies: [] };

export const isAccessDenied = (decision: RouteAccessDecision): decision is LocalReply => "status" in decision;

export class AccessControl {
  readonly #options: AccessControlOptions;
  readonly #passwords: PasswordVerifier;

  constructor(options: AccessControlOptions) {
    this.#options = options;
    this.#passwords = new PasswordVerifier(options.clock, options.hashes);
  }

  /**
   * Runs the checks in nginx's order. `signal` is called only for an auth subrequest. A returned promise never rejects.
   */
  decide(
    request: ProxyRequest,
    access: AccessPolicy,
    signal: () => AbortSignal,
  ): RouteAccessDecision | Promise<RouteAccessDecision> {
    const { basicAuth, forwardAuth, satisfiesAny = false } = access;
    const isFinal = (decision: RouteAccessDecision | undefined): decision is RouteAccessDecision =>
      decision !== undefined && isAccessDenied(decision) !== satisfiesAny;
    const byAddress = checkAddress(request, access);
    if (isFinal(byAddress) || (!basicAuth && !forwardAuth)) return byAddress ?? admitted;
    const goOn = (byPassword: RouteAccessDecision | undefined): RouteAccessDecision | Promise<RouteAccessDecision> =>
      isFinal(byPassword) || !forwardAuth ? byPassword! : this.#ask(request, forwardAuth, signal(), byPassword);
    const byPassword = basicAuth && this.#checkPassword(request, basicAuth);
    return byPassword instanceof Promise ? byPassword.then(goOn) : goOn(byPassword);
  }

  #checkPassword(
    { head, client, route }: ProxyRequest,
    { users, realm }: NonNullable<AccessPolicy["basicAuth"]>,
  ): RouteAccessDecision | Promise<RouteAccessDecision> {
    const decisionOf = (verdict: PasswordCheckResult): RouteAccessDecision => {
      if (verdict === "right") return admitted;
      if (verdict === "busy") return errorReply(head, 503, "Too many passwords are waiting to be checked.");
      return withHeaders(errorReply(head, 401, "This page requires a password."), [
        ["www-authenticate", `Basic realm="${realm}"`],
      ]);
    };
    const verdict = this.#passwords.check(
      this.#options.data.users(users),
      headerOf(head.headers, "authorization") ?? "",
      { namespace: route.namespace, address: client.address },
    );
    return verdict instanceof Promise ? verdict.then(decisionOf) : decisionOf(verdict);
  }

  async #ask(
    request: ProxyRequest,
    auth: ForwardAuth,
    signal: AbortSignal,
    byPassword: RouteAccessDecision | undefined,
  ): Promise<RouteAccessDecision> {
    const { head } = request;
    const answer = await this.#options.ask(request, auth, signal);
    if (answer === undefined) return errorReply(head, 503, "The authentication service is not responding.");
    const named = (...names: readonly string[]) => answer.headers.filter(([name]) => names.includes(name));
    const cookies = named("set-cookie");
    if (answer.status >= 200 && answer.status < 300) return { headers: named(...auth.responseHeaders), cookies };
    if (answer.status === 401 && auth.signIn)
      return withHeaders(
        redirectTo(302, expandRequestTemplate(auth.signIn, request)),
        named("www-authenticate", "set-cookie"),
      );
    const isRefusal = answer.status === 401 || answer.status === 403;
    // A password would allow the request, so make the browser prompt for a password.
    if (isRefusal && byPassword && isAccessDenied(byPassword)) return byPassword;
    // The sign-in page of oauth2-proxy is the body of a 403.
    if (auth.isTraefikStyle && answer.status < 500) {
      const headers = answer.headers.filter(([name]) => name !== "content-length" && name !== "date");
      return { ...answer, headers, cause: "The authentication service answered this request." };
    }
    if (!isRefusal) return errorReply(head, 500, `The authentication service returned status ${answer.status}.`);
    const refusal = errorReply(head, answer.status, "The authentication service denied this request.");
    return withHeaders(refusal, [
      ...(answer.status === 401 ? named("www-authenticate") : []),
      ...(auth.alwaysSetsCookies ? cookies : []),
    ]);
  }
}

/** Returns undefined if the address is not denied and there is no allow list. */
function checkAddress(
  { head, client: { address } }: ProxyRequest,
  { allow, deny = [] }: AccessPolicy,
): RouteAccessDecision | undefined {
  if (isInCidrs(deny, address) || (allow && !isInCidrs(allow, address)))
    return errorReply(head, 403, `The address ${address} is not allowed.`);
  return allow && admitted;
}

/**
 * Returns the headers for the backend. The basic auth credentials are removed. Headers that the backend expects from
 * the auth service never come from the client, even if another check allowed the request.
 */
export function headersAfterAuth(
  headers: readonly Header[],
  { basicAuth, forwardAuth }: AccessPolicy,
  admission: AccessAllowed,
): readonly Header[] {
  if (!basicAuth && !forwardAuth) return headers;
  const names = [...(basicAuth ? ["authorization"] : []), ...(forwardAuth?.responseHeaders ?? [])];
  return [...withoutHeaders(headers, names), ...admission.headers.filter(([name]) => name !== "content-length")];
}
