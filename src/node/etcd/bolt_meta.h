/* The meta page, with which etcd's database file begins (bolt.h). A node without the store needs
 * only this, to recognise such a file. */
#ifndef TN_ETCD_BOLT_META_H
#define TN_ETCD_BOLT_META_H

#define TN_BOLT_MAGIC 0xED0CDAEDU
#define TN_BOLT_VERSION 2U

/* Field offsets in a meta page. */
enum tn__bolt_meta {
    TN_BOLT_META_MAGIC = 16,
    TN_BOLT_META_VERSION = 20,
    TN_BOLT_META_PAGE_BYTES = 24,
    TN_BOLT_META_ROOT = 32,
    TN_BOLT_META_FREE_LIST = 48,
    TN_BOLT_META_PAGES = 56,
    TN_BOLT_META_TRANSACTION = 64,
    TN_BOLT_META_CHECKSUM = 72,
    TN_BOLT_META_END = 80,
};

#endif
