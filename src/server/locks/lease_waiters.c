/* The clients that wait for a lock at this node: see lease_waiters.h. */
#include "server/locks/lease_waiters.h"

#include "server/locks/lease_clients_internal.h"

uint32_t tn__lease_waiters(const struct tn__lease_clients *clients, uint8_t table, const char *name,
                           uint32_t name_bytes, struct tn__lease_waiter *waiters, uint32_t capacity)
{
    uint32_t slot = tn__clients_find_name(clients, table, name, name_bytes);
    uint32_t next = slot == TN__NO_CLIENT ? 0 : tn__clients_name(clients, slot)->queue.first;
    uint32_t count = 0;
    while (next != 0 && count < capacity) {
        const struct tn__client *client = tn__clients_client(clients, next - 1);
        waiters[count++] = (struct tn__lease_waiter){
            .label = {(const uint8_t *)client->label, client->label_bytes},
            .address = {(const uint8_t *)client->address, client->address_bytes}};
        next = client->link.next;
    }
    return count;
}
