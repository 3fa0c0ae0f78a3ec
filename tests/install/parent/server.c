/* A server that uses only the library. It takes the flags of tenured, and exits on a signal. */
#include <stdio.h>
#include <unistd.h>

#include <tenure/tenure.h>

int main(int argc, char **argv)
{
    struct tn_node_options options = {.listen_client = "127.0.0.1:2379", .store = 1};
    struct tn_node *node = NULL;
    char why[512] = "Usage: server [OPTION...]";
    if (tn_node_options_parse(&options, &argc, argv, why, sizeof(why)) != TN_OK || argc > 1 ||
        tn_node_open(&node, &options, why, sizeof(why)) != TN_OK) {
        (void)fprintf(stderr, "server: %s\n", why);
        return 1;
    }
    pause();
    return tn_node_close(node) == TN_OK ? 0 : 1;
}
