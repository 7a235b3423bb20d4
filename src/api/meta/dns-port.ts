/** The DNS server of each node listens on this port of the DNS address. A rule of the node leads port 53 there. */
export const dnsServerPort = 10_053;
