# libtenure-client (tenure/client.h): src/client, and these files of lower folders. It has no node.
set(TN_CLIENT_FILES
    base/address_text.c base/base64.c base/conditions.c base/error.c base/plain.c base/text.c
    base/visible.c
    flags/flag_values.c http/answer.c
    locks/client/*.c locks/durable_queue.c locks/lock_words.c locks/other_kind.c locks/watch/*.c
    net/address.c net/certificate.c net/cluster_key.c net/derived.c net/derived_keys.c
    net/openssl_guard.c
    net/tls_context.c net/tls_dates.c net/tls_derived.c net/tls_names.c net/tls_trust.c
    os/assert.c os/clock.c os/entropy.c os/journal.c os/log_batch.c os/process.c os/thread.c)
set(tn_client_world tn::openssl tn::jansson tn::http_parser Threads::Threads)

list(TRANSFORM TN_CLIENT_FILES PREPEND ${PROJECT_SOURCE_DIR}/src/)
file(GLOB sources CONFIGURE_DEPENDS ${TN_CLIENT_FILES})
add_library(tn_client_files OBJECT ${sources})
tn_sources(sources client)
add_library(tn_client OBJECT ${sources})
target_link_libraries(tn_client_files PUBLIC ${tn_client_world})
target_link_libraries(tn_client PUBLIC ${tn_client_world})

set(tn_client_objects $<TARGET_OBJECTS:tn_client> $<TARGET_OBJECTS:tn_client_files>)
add_library(tenure_client_shared SHARED ${tn_client_objects})
add_library(tenure_client_static STATIC ${tn_client_objects})
tn_library(tenure_client libtenure-client.map ${tn_client_world})
add_library(tenure::client ALIAS tenure_client_shared)
add_library(tenure::client_static ALIAS tenure_client_static)
