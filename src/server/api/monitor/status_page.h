/* The page at "/", which the build joins from the files in page/. Begin with main.js. */
#ifndef TN_API_STATUS_PAGE_H
#define TN_API_STATUS_PAGE_H

#include <stddef.h>
#include <stdint.h>

#define TN_STATUS_PAGE_HASH_BYTES 32U

extern const uint8_t tn__status_page[];
extern const size_t tn__status_page_bytes;

/* SHA-256 of what stands between the tags <script> and <style>. Browsers run nothing else. */
extern const uint8_t tn__status_page_script[TN_STATUS_PAGE_HASH_BYTES];
extern const uint8_t tn__status_page_style[TN_STATUS_PAGE_HASH_BYTES];

#endif
