#include "CPostgres.h"

#include <dlfcn.h>

const char *apus_postgres_load(const char *path, apus_postgres *table) {
    void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!library) return dlerror();
#define LOAD(name) if (!(table->name = dlsym(library, "PQ" #name))) return dlerror();
    APUS_POSTGRES_FUNCTIONS(LOAD)
    return NULL;
}
