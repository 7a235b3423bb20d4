/** UID and GID of the HTTP proxy. Debian, Red Hat and systemd do not assign this number. */
export const proxyId = 60_800;
