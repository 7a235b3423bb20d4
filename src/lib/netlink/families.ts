/** The kernel's address family numbers, AF_INET and AF_INET6. Netfilter uses the same values. */
export const addressFamilyNumbers = { IPv4: 2, IPv6: 10 } as const;
