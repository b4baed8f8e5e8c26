// The files of Sources/Admin/Resources, compiled into the binary.
#ifndef APUS_RESOURCES_H
#define APUS_RESOURCES_H

#include <stddef.h>

/// The contents of an embedded resource. They stay valid until the process exits.
typedef struct {
    const unsigned char *_Nonnull bytes;
    size_t count;
} apus_resource;

/// The OpenAPI document.
apus_resource apus_openapi_document(void);

/// An embedded text file. Both strings end with a zero byte.
typedef struct {
    const char *_Nonnull name;
    const unsigned char *_Nonnull text;
} apus_text_file;

/// A file of the web console, or null if `index` is past the last one.
const apus_text_file *_Nullable apus_console_file(size_t index);

#endif
