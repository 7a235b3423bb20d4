/** Warnings of the commands after which `agent status` advises a credential rotation. */

export const keysOnDiskWarning =
  "Warning: the server's disk still holds keys that give full control of the cluster. On another server, run\n" +
  '"agent rotate-credentials", or wipe the disk and run "agent rotate-credentials --dismiss".\n';

export const restoredAccessWarning =
  "Warning: users, tokens, nodes and keys that were revoked after this data was saved may work again.\n" +
  'Once the node runs, check "agent user list". After a theft, run "agent rotate-credentials".\n';
