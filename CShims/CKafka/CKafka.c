#include "CKafka.h"

#include <dlfcn.h>

const char *apus_kafka_load(const char *path, apus_kafka *table) {
    void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!library) return dlerror();
#define LOAD(name) if (!(table->name = dlsym(library, "rd_kafka_" #name))) return dlerror();
    APUS_KAFKA_FUNCTIONS(LOAD)
    return NULL;
}

rd_kafka_resp_err_t apus_kafka_produce(
    const apus_kafka *table, rd_kafka_t *producer, rd_kafka_topic_t *topic, const uint8_t *key,
    size_t key_count, const uint8_t *value, size_t value_count, rd_kafka_headers_t *headers,
    int64_t milliseconds, intptr_t tag) {
    rd_kafka_resp_err_t error = table->producev(
        producer, RD_KAFKA_V_RKT(topic), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
        RD_KAFKA_V_KEY(key, key_count), RD_KAFKA_V_VALUE((void *)value, value_count),
        RD_KAFKA_V_HEADERS(headers), RD_KAFKA_V_TIMESTAMP(milliseconds),
        RD_KAFKA_V_OPAQUE((void *)tag), RD_KAFKA_V_END);
    if (error) table->headers_destroy(headers);
    return error;
}
