/** UID and GID of the HTTP proxy. Debian, Red Hat and systemd do not assign this number. */
export const proxyUid = 60_800;
