/* The client port of a witness (X1).
 *
 * A witness has no keys, no users, and no clients of locks. So it serves only the routes that
 * describe the cluster, itself, and the leases that it votes on. It refuses all others before they
 * have any effect. gRPC is refused in etcd_http2.c. */
#ifndef TN_API_API_WITNESS_H
#define TN_API_API_WITNESS_H

struct tn__api_call;

/* Does a witness serve the route with this path? It can't check a login. So where one is required,
 * it serves only routes that show no key, lock, user or client, except to root's certificate. */
bool tn__api_witness_serves(const struct tn__api_call *call, const char *path);

/* Answer with the error `witness`, and with the URLs of the full members. */
void tn__api_witness_refuse(struct tn__api_call *call);

#endif
