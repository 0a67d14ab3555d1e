/* kafka/late_rdkafka: librdkafka, loaded on first use (late/late.h). */
#ifndef TRILHA_KAFKA_LATE_RDKAFKA_H
#define TRILHA_KAFKA_LATE_RDKAFKA_H

#include <librdkafka/rdkafka.h>

#include "late/late.h"

/* clang-format off */
#define TRILHA_RDKAFKA(F) \
  F(rd_kafka_conf_get) F(rd_kafka_err2name) \
  F(rd_kafka_AdminOptions_destroy) F(rd_kafka_AdminOptions_new) F(rd_kafka_AdminOptions_set_operation_timeout) \
  F(rd_kafka_conf_set_oauthbearer_token_refresh_cb) F(rd_kafka_oauthbearer_set_token) \
  F(rd_kafka_oauthbearer_set_token_failure) \
  F(rd_kafka_AdminOptions_set_request_timeout) F(rd_kafka_ConfigEntry_name) F(rd_kafka_ConfigEntry_value) \
  F(rd_kafka_ConfigResource_configs) F(rd_kafka_ConfigResource_destroy) F(rd_kafka_ConfigResource_name) \
  F(rd_kafka_ConfigResource_new) F(rd_kafka_CreateTopics) F(rd_kafka_CreateTopics_result_topics) \
  F(rd_kafka_DescribeConfigs) F(rd_kafka_DescribeConfigs_result_resources) F(rd_kafka_NewTopic_destroy) \
  F(rd_kafka_NewTopic_new) F(rd_kafka_NewTopic_set_config) F(rd_kafka_assign) F(rd_kafka_commit) \
  F(rd_kafka_committed) F(rd_kafka_conf_destroy) F(rd_kafka_conf_new) F(rd_kafka_conf_set) \
  F(rd_kafka_conf_set_dr_msg_cb) F(rd_kafka_conf_set_error_cb) F(rd_kafka_conf_set_log_cb) \
  F(rd_kafka_conf_set_opaque) F(rd_kafka_conf_set_rebalance_cb) \
  F(rd_kafka_consumer_poll) F(rd_kafka_destroy) F(rd_kafka_err2str) F(rd_kafka_event_destroy) \
  F(rd_kafka_event_error) F(rd_kafka_event_error_string) F(rd_kafka_fatal_error) F(rd_kafka_flush) \
  F(rd_kafka_get_watermark_offsets) F(rd_kafka_header_add) F(rd_kafka_header_get_all) F(rd_kafka_headers_destroy) \
  F(rd_kafka_headers_new) F(rd_kafka_message_destroy) F(rd_kafka_message_timestamp) F(rd_kafka_message_detach_headers) \
  F(rd_kafka_metadata) F(rd_kafka_metadata_destroy) F(rd_kafka_msg_partitioner_murmur2) F(rd_kafka_new) \
  F(rd_kafka_offsets_for_times) F(rd_kafka_poll) F(rd_kafka_poll_set_consumer) F(rd_kafka_producev) \
  F(rd_kafka_pause_partitions) F(rd_kafka_resume_partitions) \
  F(rd_kafka_purge) F(rd_kafka_queue_destroy) F(rd_kafka_queue_new) F(rd_kafka_queue_poll) F(rd_kafka_subscribe) \
  F(rd_kafka_ConsumerGroupDescription_member_count) F(rd_kafka_DescribeConsumerGroups) \
  F(rd_kafka_DescribeConsumerGroups_result_groups) F(rd_kafka_clusterid) F(rd_kafka_consume) \
  F(rd_kafka_consume_start) F(rd_kafka_consume_stop) F(rd_kafka_mem_free) \
  F(rd_kafka_commit_queue) F(rd_kafka_consume_queue) F(rd_kafka_consumer_close_queue) F(rd_kafka_consumer_closed) \
  F(rd_kafka_destroy_flags) F(rd_kafka_error_destroy) F(rd_kafka_event_topic_partition_list) \
  F(rd_kafka_ListConsumerGroupOffsets) F(rd_kafka_ListConsumerGroupOffsets_destroy) \
  F(rd_kafka_ListConsumerGroupOffsets_new) F(rd_kafka_ListConsumerGroupOffsets_result_groups) \
  F(rd_kafka_group_result_partitions) \
  F(rd_kafka_topic_destroy) F(rd_kafka_topic_name) F(rd_kafka_topic_new) F(rd_kafka_topic_partition_list_add) \
  F(rd_kafka_topic_partition_list_destroy) F(rd_kafka_topic_partition_list_new) F(rd_kafka_topic_result_error) \
  F(rd_kafka_topic_result_error_string) F(rd_kafka_version) F(rd_kafka_version_str)
/* clang-format on */

typedef struct trilha_rdkafka {
  TRILHA_RDKAFKA(TRILHA_LATE_MEMBER)
} trilha_rdkafka;

/* Call it before any function of the library. Thread-safe. UNSUPPORTED (LIBRARY_MISSING). */
trilha_status trilha_rdkafka_load(trilha_error *err) TRILHA_MUST_USE;
const trilha_rdkafka *trilha_rdkafka_functions(void);

#define rd_kafka_conf_set_oauthbearer_token_refresh_cb \
  (trilha_rdkafka_functions()->rd_kafka_conf_set_oauthbearer_token_refresh_cb)
#define rd_kafka_oauthbearer_set_token         (trilha_rdkafka_functions()->rd_kafka_oauthbearer_set_token)
#define rd_kafka_oauthbearer_set_token_failure (trilha_rdkafka_functions()->rd_kafka_oauthbearer_set_token_failure)
#define rd_kafka_conf_get                      (trilha_rdkafka_functions()->rd_kafka_conf_get)
#define rd_kafka_err2name                      (trilha_rdkafka_functions()->rd_kafka_err2name)

#define rd_kafka_AdminOptions_destroy (trilha_rdkafka_functions()->rd_kafka_AdminOptions_destroy)
#define rd_kafka_AdminOptions_new     (trilha_rdkafka_functions()->rd_kafka_AdminOptions_new)
#define rd_kafka_AdminOptions_set_operation_timeout \
  (trilha_rdkafka_functions()->rd_kafka_AdminOptions_set_operation_timeout)
#define rd_kafka_AdminOptions_set_request_timeout \
  (trilha_rdkafka_functions()->rd_kafka_AdminOptions_set_request_timeout)
#define rd_kafka_ConfigEntry_name           (trilha_rdkafka_functions()->rd_kafka_ConfigEntry_name)
#define rd_kafka_ConfigEntry_value          (trilha_rdkafka_functions()->rd_kafka_ConfigEntry_value)
#define rd_kafka_ConfigResource_configs     (trilha_rdkafka_functions()->rd_kafka_ConfigResource_configs)
#define rd_kafka_ConfigResource_destroy     (trilha_rdkafka_functions()->rd_kafka_ConfigResource_destroy)
#define rd_kafka_ConfigResource_name        (trilha_rdkafka_functions()->rd_kafka_ConfigResource_name)
#define rd_kafka_ConfigResource_new         (trilha_rdkafka_functions()->rd_kafka_ConfigResource_new)
#define rd_kafka_CreateTopics               (trilha_rdkafka_functions()->rd_kafka_CreateTopics)
#define rd_kafka_CreateTopics_result_topics (trilha_rdkafka_functions()->rd_kafka_CreateTopics_result_topics)
#define rd_kafka_DescribeConfigs            (trilha_rdkafka_functions()->rd_kafka_DescribeConfigs)
#define rd_kafka_DescribeConfigs_result_resources \
  (trilha_rdkafka_functions()->rd_kafka_DescribeConfigs_result_resources)
#define rd_kafka_NewTopic_destroy             (trilha_rdkafka_functions()->rd_kafka_NewTopic_destroy)
#define rd_kafka_NewTopic_new                 (trilha_rdkafka_functions()->rd_kafka_NewTopic_new)
#define rd_kafka_NewTopic_set_config          (trilha_rdkafka_functions()->rd_kafka_NewTopic_set_config)
#define rd_kafka_assign                       (trilha_rdkafka_functions()->rd_kafka_assign)
#define rd_kafka_commit                       (trilha_rdkafka_functions()->rd_kafka_commit)
#define rd_kafka_committed                    (trilha_rdkafka_functions()->rd_kafka_committed)
#define rd_kafka_conf_destroy                 (trilha_rdkafka_functions()->rd_kafka_conf_destroy)
#define rd_kafka_conf_new                     (trilha_rdkafka_functions()->rd_kafka_conf_new)
#define rd_kafka_conf_set                     (trilha_rdkafka_functions()->rd_kafka_conf_set)
#define rd_kafka_conf_set_dr_msg_cb           (trilha_rdkafka_functions()->rd_kafka_conf_set_dr_msg_cb)
#define rd_kafka_conf_set_error_cb            (trilha_rdkafka_functions()->rd_kafka_conf_set_error_cb)
#define rd_kafka_conf_set_log_cb              (trilha_rdkafka_functions()->rd_kafka_conf_set_log_cb)
#define rd_kafka_conf_set_opaque              (trilha_rdkafka_functions()->rd_kafka_conf_set_opaque)
#define rd_kafka_conf_set_rebalance_cb        (trilha_rdkafka_functions()->rd_kafka_conf_set_rebalance_cb)
#define rd_kafka_consumer_poll                (trilha_rdkafka_functions()->rd_kafka_consumer_poll)
#define rd_kafka_destroy                      (trilha_rdkafka_functions()->rd_kafka_destroy)
#define rd_kafka_err2str                      (trilha_rdkafka_functions()->rd_kafka_err2str)
#define rd_kafka_event_destroy                (trilha_rdkafka_functions()->rd_kafka_event_destroy)
#define rd_kafka_event_error                  (trilha_rdkafka_functions()->rd_kafka_event_error)
#define rd_kafka_event_error_string           (trilha_rdkafka_functions()->rd_kafka_event_error_string)
#define rd_kafka_fatal_error                  (trilha_rdkafka_functions()->rd_kafka_fatal_error)
#define rd_kafka_flush                        (trilha_rdkafka_functions()->rd_kafka_flush)
#define rd_kafka_get_watermark_offsets        (trilha_rdkafka_functions()->rd_kafka_get_watermark_offsets)
#define rd_kafka_header_add                   (trilha_rdkafka_functions()->rd_kafka_header_add)
#define rd_kafka_header_get_all               (trilha_rdkafka_functions()->rd_kafka_header_get_all)
#define rd_kafka_headers_destroy              (trilha_rdkafka_functions()->rd_kafka_headers_destroy)
#define rd_kafka_headers_new                  (trilha_rdkafka_functions()->rd_kafka_headers_new)
#define rd_kafka_message_destroy              (trilha_rdkafka_functions()->rd_kafka_message_destroy)
#define rd_kafka_message_timestamp            (trilha_rdkafka_functions()->rd_kafka_message_timestamp)
#define rd_kafka_message_detach_headers       (trilha_rdkafka_functions()->rd_kafka_message_detach_headers)
#define rd_kafka_metadata                     (trilha_rdkafka_functions()->rd_kafka_metadata)
#define rd_kafka_metadata_destroy             (trilha_rdkafka_functions()->rd_kafka_metadata_destroy)
#define rd_kafka_msg_partitioner_murmur2      (trilha_rdkafka_functions()->rd_kafka_msg_partitioner_murmur2)
#define rd_kafka_new                          (trilha_rdkafka_functions()->rd_kafka_new)
#define rd_kafka_offsets_for_times            (trilha_rdkafka_functions()->rd_kafka_offsets_for_times)
#define rd_kafka_pause_partitions             (trilha_rdkafka_functions()->rd_kafka_pause_partitions)
#define rd_kafka_resume_partitions            (trilha_rdkafka_functions()->rd_kafka_resume_partitions)
#define rd_kafka_poll                         (trilha_rdkafka_functions()->rd_kafka_poll)
#define rd_kafka_poll_set_consumer            (trilha_rdkafka_functions()->rd_kafka_poll_set_consumer)
#define rd_kafka_producev                     (trilha_rdkafka_functions()->rd_kafka_producev)
#define rd_kafka_purge                        (trilha_rdkafka_functions()->rd_kafka_purge)
#define rd_kafka_queue_destroy                (trilha_rdkafka_functions()->rd_kafka_queue_destroy)
#define rd_kafka_queue_new                    (trilha_rdkafka_functions()->rd_kafka_queue_new)
#define rd_kafka_queue_poll                   (trilha_rdkafka_functions()->rd_kafka_queue_poll)
#define rd_kafka_subscribe                    (trilha_rdkafka_functions()->rd_kafka_subscribe)
#define rd_kafka_topic_destroy                (trilha_rdkafka_functions()->rd_kafka_topic_destroy)
#define rd_kafka_topic_name                   (trilha_rdkafka_functions()->rd_kafka_topic_name)
#define rd_kafka_topic_new                    (trilha_rdkafka_functions()->rd_kafka_topic_new)
#define rd_kafka_topic_partition_list_add     (trilha_rdkafka_functions()->rd_kafka_topic_partition_list_add)
#define rd_kafka_topic_partition_list_destroy (trilha_rdkafka_functions()->rd_kafka_topic_partition_list_destroy)
#define rd_kafka_topic_partition_list_new     (trilha_rdkafka_functions()->rd_kafka_topic_partition_list_new)
#define rd_kafka_topic_result_error           (trilha_rdkafka_functions()->rd_kafka_topic_result_error)
#define rd_kafka_topic_result_error_string    (trilha_rdkafka_functions()->rd_kafka_topic_result_error_string)
#define rd_kafka_version                      (trilha_rdkafka_functions()->rd_kafka_version)
#define rd_kafka_version_str                  (trilha_rdkafka_functions()->rd_kafka_version_str)

#define rd_kafka_ConsumerGroupDescription_member_count \
  (trilha_rdkafka_functions()->rd_kafka_ConsumerGroupDescription_member_count)
#define rd_kafka_DescribeConsumerGroups (trilha_rdkafka_functions()->rd_kafka_DescribeConsumerGroups)
#define rd_kafka_DescribeConsumerGroups_result_groups \
  (trilha_rdkafka_functions()->rd_kafka_DescribeConsumerGroups_result_groups)
#define rd_kafka_clusterid     (trilha_rdkafka_functions()->rd_kafka_clusterid)
#define rd_kafka_consume       (trilha_rdkafka_functions()->rd_kafka_consume)
#define rd_kafka_consume_start (trilha_rdkafka_functions()->rd_kafka_consume_start)
#define rd_kafka_consume_stop  (trilha_rdkafka_functions()->rd_kafka_consume_stop)
#define rd_kafka_mem_free      (trilha_rdkafka_functions()->rd_kafka_mem_free)

#define rd_kafka_commit_queue               (trilha_rdkafka_functions()->rd_kafka_commit_queue)
#define rd_kafka_consume_queue              (trilha_rdkafka_functions()->rd_kafka_consume_queue)
#define rd_kafka_consumer_close_queue       (trilha_rdkafka_functions()->rd_kafka_consumer_close_queue)
#define rd_kafka_consumer_closed            (trilha_rdkafka_functions()->rd_kafka_consumer_closed)
#define rd_kafka_destroy_flags              (trilha_rdkafka_functions()->rd_kafka_destroy_flags)
#define rd_kafka_error_destroy              (trilha_rdkafka_functions()->rd_kafka_error_destroy)
#define rd_kafka_event_topic_partition_list (trilha_rdkafka_functions()->rd_kafka_event_topic_partition_list)

#define rd_kafka_ListConsumerGroupOffsets (trilha_rdkafka_functions()->rd_kafka_ListConsumerGroupOffsets)
#define rd_kafka_ListConsumerGroupOffsets_destroy \
  (trilha_rdkafka_functions()->rd_kafka_ListConsumerGroupOffsets_destroy)
#define rd_kafka_ListConsumerGroupOffsets_new (trilha_rdkafka_functions()->rd_kafka_ListConsumerGroupOffsets_new)
#define rd_kafka_ListConsumerGroupOffsets_result_groups \
  (trilha_rdkafka_functions()->rd_kafka_ListConsumerGroupOffsets_result_groups)
#define rd_kafka_group_result_partitions (trilha_rdkafka_functions()->rd_kafka_group_result_partitions)

#endif
