export { type AdmissionPlugin, type AdmissionRequest, forResource, type PluginContext } from "./admission/plugin.ts";
export { type AuditSettings, openAuditLog } from "./audit/open.ts";
export { auditPolicyConfigKind as auditPolicyKind } from "./audit/policy.ts";
export type { NodeReferences } from "./authz/node-references.ts";
export {
  anonymousUser,
  type Handler,
  type MountedApi,
  type MountedApiContext,
  type RequestContext,
} from "./context.ts";
export { createKubeletConnector, type KubeletConnectorOptions } from "./outbound/kubelet-connector.ts";
export { createWorkerThread } from "./offload/worker-thread.ts";
export { listen, type Listener, type ListenOptions } from "./listener/listen.ts";
export type { ApiServerLimits } from "./limits.ts";
export type { ApiServerOptions } from "./options.ts";
export { createApiServer } from "./server.ts";
export type {
  ApiServer,
  ExtensionRequest,
  KubeletConnector,
  KubeletTarget,
  FrontProxy,
  ServiceAccountKeys,
  Tunnel,
  CertificateUser,
  UserInfo,
  VersionInfo,
} from "./types.ts";
export type { AuthSettings } from "./auth-settings.ts";
export {
  type AuthenticationConfiguration,
  authenticationConfiguration,
  authenticationProblems,
} from "./authn/configuration.ts";
export { workerGroup, workerNameOf } from "./authn/worker-group.ts";
export type { JwtIssuer } from "./authn/jwt/issuer.ts";
export { supportedJwtAlgorithms as jwtAlgorithms } from "./authn/jwt/algorithms.ts";
export { type AuthorizationConfiguration, authorizationConfiguration } from "./authz/configuration.ts";
export { requestInfo } from "./request-info.ts";
export { kubeletKeysStoreKey, registryPrefix, resourceName } from "./registry/keys.ts";
export { retainTaints } from "./registry/lifecycle/retained-taints.ts";
export { httpTransport, type Transport as OutboundTransport } from "./outbound/http-transport.ts";
export type { ApiServerExtensions } from "./extensions.ts";
export { imageDelegateGroup } from "./handlers/loaded-images.ts";
export type { NodeMembershipCheck } from "./authn/client-certificates.ts";
export { decodeStoredObject, encodeStoredObject } from "./registry/stored.ts";
