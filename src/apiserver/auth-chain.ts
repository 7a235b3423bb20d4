/**
 * Applies the authentication and authorization settings. They can be reloaded at runtime, and in-flight requests keep
 * the previous settings.
 */
import type { KubeObject } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { DeepReadonly, World } from "#lib/base/index.ts";
import { type AuthSettings, type AuthorizationMode, defaultAuthSettings } from "./auth-settings.ts";
import { bootstrapTokenAuthenticator } from "./authn/bootstrap-tokens.ts";
import type { AnonymousAccess } from "./authn/configuration.ts";
import { JwtAuthenticator } from "./authn/jwt/authenticator.ts";
import type { ServiceAccountTokens } from "./authn/service-account-tokens.ts";
import { UnionTokenAuthenticator } from "./authn/tokens.ts";
import { webhookTokenAuthenticator } from "./authn/webhook-tokens.ts";
import { limitAnonymous } from "./authz/anonymous.ts";
import { type Authorizer, type AuthorizerMode, createAuthorizer } from "./authz/authorizer.ts";
import { authorizerModesFor, systemUserMatcher } from "./authz/modes.ts";
import { createWebhookAuthorizer } from "./authz/webhook-authorizer.ts";
import type { Transport } from "./outbound/http-transport.ts";
import { AuthWebhookFailures } from "./outbound/auth-webhook-failures.ts";
import type { SendReview } from "./outbound/review-server.ts";

export interface AuthChainOptions {
  readonly world: World;
  readonly transport: Transport;
  readonly send: SendReview;
  readonly serviceAccounts: ServiceAccountTokens;
  /** Finds a Secret in kube-system. */
  readonly findSecret: (name: string) => DeepReadonly<KubeObject> | undefined;
  readonly node: readonly AuthorizerMode[];
  readonly rbac: AuthorizerMode;
  /** Names of the controllers' ServiceAccounts. */
  readonly controllers: Iterable<string>;
}

export class AuthChain {
  readonly tokens = new UnionTokenAuthenticator();
  readonly authorizer: Authorizer;
  readonly #options: AuthChainOptions;
  #settings: AuthSettings = defaultAuthSettings;
  #modes: readonly AuthorizerMode[] = [];
  #jwt: JwtAuthenticator | undefined;
  #failures!: AuthWebhookFailures;

  constructor(options: AuthChainOptions, settings: AuthSettings) {
    this.#options = options;
    const isOwnUser = systemUserMatcher(options.controllers);
    const builtIn = [...options.node, options.rbac];
    const authorizer = createAuthorizer((user, attributes) =>
      authorizerModesFor({ builtIn, configured: this.#modes }, isOwnUser, user, attributes),
    );
    this.authorizer = limitAnonymous(authorizer, () => this.#settings.authentication.anonymous === undefined);
    this.configure(settings);
  }

  get anonymous(): AnonymousAccess {
    return this.#settings.authentication.anonymous ?? { enabled: true };
  }

  configure(settings: AuthSettings): void {
    this.#settings = settings;
    this.#failures = new AuthWebhookFailures(this.#options.world.clock);
    this.#modes = settings.authorization.flatMap((mode) => this.#modesOf(mode));
    this.tokens.use(this.#authenticators(settings.authentication));
  }

  /** Returns a problem for each unreachable webhook or token issuer. */
  problems(): readonly ComponentProblem[] {
    return [...this.#failures.problems(), ...(this.#jwt?.problems() ?? [])];
  }

  close(): void {
    this.#jwt?.close();
  }

  #send(): SendReview {
    return this.#failures.observe(this.#options.send);
  }

  #modesOf(mode: AuthorizationMode): readonly AuthorizerMode[] {
    const { node, rbac, world } = this.#options;
    switch (mode.type) {
      case "Node":
        return node;
      case "RBAC":
        return [rbac];
      case "Webhook":
        return [createWebhookAuthorizer(mode.webhook, { send: this.#send(), world })];
    }
  }

  /** Returns the authenticators, the cheapest first. */
  #authenticators({ bootstrapTokens: hasBootstrap, jwt, webhook }: AuthSettings["authentication"]) {
    const { world, transport, serviceAccounts, findSecret } = this.#options;
    const audiences = [serviceAccounts.issuer];
    this.#jwt = new JwtAuthenticator(world, transport, { ...jwt, audiences }, this.#jwt);
    return [
      serviceAccounts,
      ...(hasBootstrap ? [bootstrapTokenAuthenticator({ findSecret, audiences, nowMs: () => world.clock.now() })] : []),
      ...(jwt.issuers.length > 0 ? [this.#jwt] : []),
      ...(webhook ? [webhookTokenAuthenticator(webhook, { send: this.#send(), clock: world.clock, audiences })] : []),
    ];
  }
}
