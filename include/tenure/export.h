/* Marks the functions that the shared library exports. All others are hidden. */
#ifndef TENURE_EXPORT_H
#define TENURE_EXPORT_H

#if defined(__GNUC__)
#define TN_EXPORT __attribute__((visibility("default")))
#else
#define TN_EXPORT
#endif

/* Marks an anonymous union, so that it compiles as C99 and as C++ with -Wpedantic. */
#if defined(__GNUC__)
#define TN_EXTENSION __extension__
#else
#define TN_EXTENSION
#endif

#endif
