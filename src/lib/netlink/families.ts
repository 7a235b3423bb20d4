/** The kernel's numbers of the IP families: AF_INET and AF_INET6. Netfilter uses the same ones. */
export const familyNumbers = { IPv4: 2, IPv6: 10 } as const;
