#ifndef APUS_CPOSTGRES_H
#define APUS_CPOSTGRES_H

// Exposes libpq to Swift as a table of functions. Apus does not link the library, so that it also
// runs where the library is not installed.

#if __has_include(<postgresql/libpq-fe.h>)
#include <postgresql/libpq-fe.h>
#else
#include <libpq-fe.h>
#endif

#ifndef LIBPQ_HAS_PIPELINING
#error "Apus needs libpq 14 or newer; see Docs/Start/INSTALL.md"
#endif

#define APUS_POSTGRES_FUNCTIONS(F) \
    F(conndefaults) F(conninfoFree) F(connectStart) F(connectPoll) F(status) F(socket) F(finish) \
    F(errorMessage) F(setNoticeProcessor) F(setnonblocking) F(enterPipelineMode) F(pipelineSync) \
    F(sendQueryParams) F(sendPrepare) F(sendDescribePrepared) F(sendQueryPrepared) F(flush) \
    F(consumeInput) F(isBusy) F(getResult) F(resultStatus) F(resultErrorField) F(ntuples) \
    F(getvalue) F(nparams) F(paramtype) F(clear) F(nfields) F(fname) F(getisnull) \
    F(getlength) F(backendPID)

// Each member is the function `PQ<member>`.
typedef struct apus_postgres {
#define APUS_POSTGRES_MEMBER(name) __typeof__(PQ##name) *name;
    APUS_POSTGRES_FUNCTIONS(APUS_POSTGRES_MEMBER)
#undef APUS_POSTGRES_MEMBER
} apus_postgres;

// Loads the library for the life of the process. Returns null, or the loader's error, which is
// valid until this thread's next call.
const char *apus_postgres_load(const char *path, apus_postgres *table);

#endif
