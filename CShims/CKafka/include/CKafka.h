#ifndef APUS_CKAFKA_H
#define APUS_CKAFKA_H

// Exposes librdkafka to Swift as a table of functions. Apus does not link the library, so that it
// also runs where the library is not installed.

#include <librdkafka/rdkafka.h>

#define APUS_KAFKA_FUNCTIONS(F) \
    F(version) F(version_str) F(err2str) F(new) F(destroy_flags) F(fatal_error) \
    F(conf_new) F(conf_set) F(conf_set_events) F(conf_set_log_cb) F(conf_destroy) \
    F(conf_set_opaque) F(conf_set_socket_cb) F(conf_set_closesocket_cb) \
    F(topic_new) F(topic_name) F(topic_destroy) F(metadata) F(metadata_destroy) \
    F(queue_get_main) F(queue_get_consumer) F(queue_poll) F(queue_destroy) \
    F(event_type) F(event_error) F(event_error_string) F(event_message_next) \
    F(event_topic_partition_list) F(event_destroy) \
    F(headers_new) F(header_add) F(header_get_all) F(headers_destroy) F(producev) F(purge) \
    F(topic_partition_list_new) F(topic_partition_list_add) F(topic_partition_list_destroy) \
    F(assign) F(consume_queue) F(commit_queue) F(committed) F(offsets_for_times) \
    F(get_watermark_offsets) F(query_watermark_offsets) \
    F(message_headers) F(message_timestamp) F(message_destroy)

// Each member is the function `rd_kafka_<member>`.
typedef struct apus_kafka {
#define APUS_KAFKA_MEMBER(name) __typeof__(rd_kafka_##name) *name;
    APUS_KAFKA_FUNCTIONS(APUS_KAFKA_MEMBER)
#undef APUS_KAFKA_MEMBER
} apus_kafka;

// Loads the library for the life of the process. Returns null, or the loader's error, which is
// valid until this thread's next call.
const char *apus_kafka_load(const char *path, apus_kafka *table);

// Queues a copy of a record, and takes over `headers`. The delivery report carries `tag`.
rd_kafka_resp_err_t apus_kafka_produce(
    const apus_kafka *table, rd_kafka_t *producer, rd_kafka_topic_t *topic, const uint8_t *key,
    size_t key_count, const uint8_t *value, size_t value_count, rd_kafka_headers_t *headers,
    int64_t milliseconds, intptr_t tag);

#endif
