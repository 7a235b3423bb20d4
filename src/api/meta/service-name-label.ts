/** The value of this label of an EndpointSlice is the name of its Service. */
export const serviceNameLabel = "kubernetes.io/service-name";
