/* kafka/settings: parses and validates the `kafka` section. Numbers may be written as strings. */
#include "kafka/settings.h"

#include <stdlib.h>
#include <strings.h>

#include "base/error.h"
#include "json/json.h"
#include "kafka/token.h"

enum { DEDUPLICATE_DEFAULT_S = 7 * 86400, DEDUPLICATE_MOST_S = 3650 * 86400, FORWARDED_MOST = 64 };

/* Keeps the first error, so that the caller checks once at the end. */
typedef struct parser {
  trilha_kafka_settings *s;
  trilha_error error;
} parser;
typedef const trilha_json_value *node;

static void refuse(parser *p, const char *name, const char *must) {
  trilha_error_set(&p->error, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID", "the Kafka setting %s %s", name, must);
}

static bool is_listed(const char *list, trilha_text word) {
  for (const char *at = list; *at != '\0'; at += strspn(at, " ")) {
    const size_t size = strcspn(at, " ");
    if (trilha_text_equal((trilha_text){at, size}, word)) return true;
    at += size;
  }
  return false;
}

/* Returns the object if it has only the `known` members, else NULL. */
static node object(parser *p, node value, const char *name, const char *known) {
  if (value == NULL) return NULL;
  if (value->type != TRILHA_JSON_OBJECT) {
    refuse(p, name, "must be an object");
    return NULL;
  }
  node key = value + 1;
  for (uint32_t i = 0; i < value->size; i++, key = trilha_json_next(key + 1))
    if (!is_listed(known, trilha_json_text(key)))
      trilha_error_set(&p->error, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID", "%s has no setting \"%.*s\"; it has: %s",
                       name, (int)key->size, key->u.text, known);
  return value;
}

static const char *scalar(parser *p, node value, const char *name) {
  if (value == NULL) return NULL;
  if ((value->type != TRILHA_JSON_STRING && value->type != TRILHA_JSON_NUMBER) || value->size == 0 ||
      trilha_text_find(trilha_json_text(value), '\0') != NULL) {
    refuse(p, name, "must be a text that is not empty");
    return NULL;
  }
  const char *copy = trilha_arena_copy(&p->s->arena, trilha_json_text(value));
  if (copy == NULL) trilha_error_no_memory(&p->error);
  return copy;
}

static const char *text(parser *p, node parent, const char *name) {
  return scalar(p, trilha_json_member(parent, name), name);
}

static bool parse_number(const char *digits, int64_t *ret_number) {
  const size_t size = strspn(digits, "0123456789");
  *ret_number = strtoll(digits, NULL, 10);
  return digits[size] == '\0' && size <= 18;
}

static int64_t number(parser *p, node parent, const char *name, int64_t most, int64_t otherwise) {
  const char *digits = text(p, parent, name);
  int64_t value = otherwise;
  if (digits != NULL && (!parse_number(digits, &value) || value > most))
    trilha_error_set(&p->error, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID",
                     "the Kafka setting %s must be a whole number up to %lld", name, (long long)most);
  return value;
}

/* Whether the value is this boolean, or its text. */
static bool is_flag(node value, bool flag) {
  return value != NULL && (value->type == (flag ? TRILHA_JSON_TRUE : TRILHA_JSON_FALSE) ||
                           trilha_json_is(value, flag ? "true" : "false"));
}

/* A single text counts as a list of one. */
static trilha_kafka_words words(parser *p, node parent, const char *name) {
  node value = trilha_json_member(parent, name);
  trilha_kafka_words list = {0};
  if (value == NULL) return list;
  const bool several = value->type == TRILHA_JSON_ARRAY;
  const size_t count = several ? value->size : 1;
  list.items = trilha_arena_array(&p->s->arena, count, sizeof *list.items);
  if (list.items == NULL) trilha_error_no_memory(&p->error);
  node item = several ? value + 1 : value;
  for (size_t i = 0; list.items != NULL && i < count; i++, item = trilha_json_next(item)) {
    const char *word = scalar(p, item, name);
    if (word != NULL) list.items[list.count++] = trilha_text_of(word);
  }
  return list;
}

static trilha_kafka_start start(parser *p, node parent) {
  const char *from = text(p, parent, "from");
  trilha_kafka_start at = {.given = from != NULL, .from = TRILHA_FROM_START};
  if (from == NULL || strcmp(from, "start") == 0) return at;
  at.from = strcmp(from, "end") == 0 ? TRILHA_FROM_NOW : TRILHA_FROM_SEQUENCE;
  if (at.from == TRILHA_FROM_SEQUENCE && (!parse_number(from, &at.sequence) || at.sequence < 1))
    refuse(p, "from", "must be start, end or a sequence number");
  return at;
}

static void parse_brokers(parser *p, node root) {
  const trilha_kafka_words list = words(p, root, "brokers");
  TRILHA_BUFFER_SCOPED joined;
  trilha_buffer_init(&joined, 0);
  for (size_t i = 0; i < list.count; i++)
    trilha_buffer_add_format(&joined, "%s%s", i > 0 ? "," : "", list.items[i].data);
  if (list.count == 0) refuse(p, "brokers", "is required, such as [\"127.0.0.1:9092\"]");
  p->s->brokers = trilha_arena_copy(&p->s->arena, trilha_buffer_text(&joined));
  if (p->s->brokers == NULL || joined.failed != TRILHA_OK) trilha_error_no_memory(&p->error);
}

static void parse_extensions(parser *p, node sasl) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  trilha_kafka_settings *s = p->s;
  const trilha_kafka_words list = words(p, sasl, "extensions");
  s->extensions = trilha_arena_array(&s->arena, 2 * list.count, sizeof *s->extensions);
  for (size_t i = 0; s->extensions != NULL && i < list.count; i++) {
    const trilha_text name = {list.items[i].data, strspn(list.items[i].data, letters)};
    if (name.size == 0 || name.data[name.size] != '=' || trilha_text_is(name, "auth")) {
      refuse(p, "sasl.extensions", "must list texts of the form name=value; a name has only letters, and is not auth");
      return;
    }
    if ((s->extensions[s->extension_count++] = trilha_arena_copy(&s->arena, name)) == NULL)
      trilha_error_no_memory(&p->error);
    s->extensions[s->extension_count++] = name.data + name.size + 1;
  }
  if (s->extensions == NULL) trilha_error_no_memory(&p->error);
}

static void parse_token(parser *p, node sasl) {
  trilha_kafka_settings *s = p->s;
  const trilha_kafka_words command = words(p, sasl, "token_command");
  s->token_file = text(p, sasl, "token_file");
  if ((s->token_file == NULL) == (command.count == 0) || s->username != NULL || s->password != NULL)
    refuse(p, "sasl", "needs either token_file or token_command for OAUTHBEARER, and no username or password");
  s->token_command = trilha_arena_array(&s->arena, command.count + 1, sizeof *s->token_command);
  s->token_cache = trilha_kafka_token_cache_new();
  if (s->token_command == NULL || s->token_cache == NULL) trilha_error_no_memory(&p->error);
  for (size_t i = 0; s->token_command != NULL && i < command.count; i++)
    if ((s->token_command[i] = trilha_arena_copy(&s->arena, command.items[i])) == NULL)
      trilha_error_no_memory(&p->error);
  parse_extensions(p, sasl);
}

static void parse_security(parser *p, node root) {
  trilha_kafka_settings *s = p->s;
  node given = trilha_json_member(root, "tls");
  const bool is_boolean = is_flag(given, true) || is_flag(given, false);
  node tls = is_boolean ? NULL : object(p, given, "tls", "ca_file certificate_file key_file");
  node sasl = object(p, trilha_json_member(root, "sasl"), "sasl",
                     "mechanism username password token_file token_command extensions");
  s->tls = tls != NULL || is_flag(given, true);
  s->ca_file = text(p, tls, "ca_file");
  s->certificate_file = text(p, tls, "certificate_file");
  s->key_file = text(p, tls, "key_file");
  if ((s->certificate_file == NULL) != (s->key_file == NULL))
    refuse(p, "tls", "needs both certificate_file and key_file, or neither");
  if (sasl == NULL) return;
  s->mechanism = text(p, sasl, "mechanism");
  s->username = text(p, sasl, "username");
  s->password = text(p, sasl, "password");
  const bool has_token =
      trilha_json_member(sasl, "token_file") != NULL || trilha_json_member(sasl, "token_command") != NULL;
  if (s->mechanism == NULL) s->mechanism = has_token ? "OAUTHBEARER" : "PLAIN";
  if (strcmp(s->mechanism, "OAUTHBEARER") == 0) {
    parse_token(p, sasl);
    return;
  }
  if (!is_listed("PLAIN SCRAM-SHA-256 SCRAM-SHA-512", trilha_text_of(s->mechanism)))
    refuse(p, "sasl.mechanism", "must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER");
  if (has_token || trilha_json_member(sasl, "extensions") != NULL)
    refuse(p, "sasl.mechanism", "must be OAUTHBEARER with token_file, token_command or extensions");
  if (s->username == NULL || s->password == NULL) refuse(p, "sasl", "needs username and password");
}

static void parse_properties(parser *p, node root) {
  static const char reserved[] =
      "acks request.required.acks enable.idempotence enable.gapless.guarantee transactional.id partitioner batch.size "
      "message.timeout.ms delivery.timeout.ms retries message.send.max.retries delivery.report.only.error group.id "
      "enable.auto.commit auto.commit.enable enable.auto.offset.store enable.partition.eof auto.offset.reset "
      "partition.assignment.strategy group.protocol";
  p->s->properties = words(p, root, "properties");
  for (size_t i = 0; i < p->s->properties.count; i++) {
    const char *property = p->s->properties.items[i].data;
    const trilha_text name = {property, strcspn(property, "=")};
    if (property[name.size] != '=')
      refuse(p, "properties", "must list texts of the form name=value");
    else if (is_listed(reserved, name) ||
             (strncmp(property, "topic.", 6) == 0 && is_listed(reserved, (trilha_text){property + 6, name.size - 6})))
      trilha_error_set(&p->error, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID",
                       "the Kafka property %.*s cannot be set: the delivery guarantees depend on it", (int)name.size,
                       name.data);
  }
}

/* The value that librdkafka gets: the last property of that name wins over the setting. */
static const char *effective(const trilha_kafka_settings *s, const char *names, const char *setting) {
  for (size_t i = 0; i < s->properties.count; i++) {
    const char *property = s->properties.items[i].data;
    const size_t size = strcspn(property, "=");
    if (property[size] == '=' && is_listed(names, (trilha_text){property, size})) setting = property + size + 1;
  }
  return setting;
}

/* PLAIN and OAUTHBEARER send the secret itself. */
static void require_tls(parser *p, node root) {
  const trilha_kafka_settings *s = p->s;
  const char *protocol = effective(s, "security.protocol", s->mechanism != NULL && !s->tls ? "sasl_plaintext" : "");
  const char *mechanism = effective(s, "sasl.mechanism sasl.mechanisms", s->mechanism != NULL ? s->mechanism : "");
  if (strcasecmp(protocol, "sasl_plaintext") == 0 && is_listed("PLAIN OAUTHBEARER", trilha_text_of(mechanism)) &&
      !is_flag(trilha_json_member(root, "tls"), false))
    refuse(p, "sasl",
           "would send the password or token in clear text: write `tls: {}` for TLS, or `tls: false` to accept that");
}

static void parse_topic(parser *p, node value, trilha_kafka_topic_settings *topic) {
  static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  value = object(p, value, "topics", "name types partitions replicas compacted");
  node compacted = trilha_json_member(value, "compacted");
  topic->compacted = is_flag(compacted, true);
  if (compacted != NULL && !topic->compacted && !is_flag(compacted, false))
    refuse(p, "topics.compacted", "must be true or false");
  topic->name = text(p, value, "name");
  topic->types = words(p, value, "types");
  topic->partitions = number(p, value, "partitions", TRILHA_KAFKA_PARTITIONS_MAX, 0);
  topic->replicas = number(p, value, "replicas", 32, 0);
  if (topic->name == NULL || topic->name[strspn(topic->name, allowed)] != '\0' || strlen(topic->name) > 249) {
    refuse(p, "topics.name", "must have 1 to 249 letters, digits, dots, underscores and hyphens");
    return;
  }
  if (topic->types.count == 0) refuse(p, "topics.types", "is required, such as [\"invoice.*\"]");
  for (const trilha_kafka_topic_settings *other = p->s->topics; other < topic; other++)
    if (other->name != NULL && strcmp(other->name, topic->name) == 0) refuse(p, "topics", "names a topic twice");
}

static void parse_topics(parser *p, node root) {
  node list = trilha_json_member(root, "topics");
  if (list == NULL || list->type != TRILHA_JSON_ARRAY || list->size == 0 || list->size > TRILHA_KAFKA_TOPICS_MAX) {
    refuse(p, "topics", "must list 1 to 64 topics, each with name and types");
    return;
  }
  p->s->topics = trilha_arena_array(&p->s->arena, list->size, sizeof *p->s->topics);
  if (p->s->topics == NULL) trilha_error_no_memory(&p->error);
  for (node item = list + 1; p->s->topics != NULL && p->s->topic_count < list->size; item = trilha_json_next(item))
    parse_topic(p, item, &p->s->topics[p->s->topic_count++]);
}

static void parse_flows(parser *p, node root) {
  trilha_kafka_settings *s = p->s;
  node forward = object(p, trilha_json_member(root, "forward"), "forward", "types from");
  node consume = object(p, trilha_json_member(root, "consume"), "consume", "colonies from group_prefix deduplicate_s");
  s->forward_types = words(p, forward, "types");
  s->forward_start = start(p, forward);
  if (forward != NULL && (s->forward_types.count == 0 || s->forward_types.count > FORWARDED_MOST))
    refuse(p, "forward.types", "must list 1 to 64 types");
  for (size_t i = 0; i < s->forward_types.count; i++) {
    if (trilha_text_find(s->forward_types.items[i], '*') != NULL)
      refuse(p, "forward.types", "must list exact names, because each type has a cursor");
    if (trilha_kafka_topic_of(s, s->forward_types.items[i]) < 0)
      trilha_kafka_type_unmapped(TRILHA_USAGE, s->forward_types.items[i], &p->error);
  }
  s->colonies = words(p, consume, "colonies");
  if (consume != NULL && s->colonies.count == 0) refuse(p, "consume.colonies", "is required; [\"*\"] means all");
  s->consume_start = start(p, consume);
  s->group_prefix = text(p, consume, "group_prefix");
  if (s->group_prefix == NULL) s->group_prefix = "trilha.";
  s->deduplicate_s = number(p, consume, "deduplicate_s", DEDUPLICATE_MOST_S, DEDUPLICATE_DEFAULT_S);
}

trilha_status trilha_kafka_settings_parse(trilha_text json, trilha_kafka_settings **ret_settings, trilha_error *err) {
  trilha_json_document *document = NULL;
  trilha_error syntax = {0};
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  if (trilha_json_parse(json.data == NULL ? TRILHA_TEXT("") : json, &limits, &document, NULL, &syntax) != TRILHA_OK)
    return syntax.status == TRILHA_NO_MEMORY
               ? trilha_error_no_memory(err)
               : trilha_error_set(err, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID",
                                  "the Kafka settings must be a JSON object: %s", syntax.text);
  parser p = {.s = calloc(1, sizeof *p.s)};
  if (p.s == NULL) {
    trilha_json_document_free(document);
    return trilha_error_no_memory(err);
  }
  node root = object(&p, document->values, "kafka", "brokers tls sasl properties topics forward consume");
  parse_brokers(&p, root);
  parse_security(&p, root);
  parse_properties(&p, root);
  parse_topics(&p, root);
  parse_flows(&p, root);
  require_tls(&p, root);
  trilha_json_document_free(document);
  if (p.error.status == TRILHA_OK)
    *ret_settings = p.s;
  else
    trilha_kafka_settings_free(p.s);
  return trilha_error_copy(err, &p.error);
}

void trilha_kafka_settings_free(trilha_kafka_settings *take_settings) {
  if (take_settings == NULL) return;
  trilha_kafka_token_cache_free(take_settings->token_cache);
  trilha_arena_done(&take_settings->arena);
  free(take_settings);
}

trilha_status trilha_kafka_settings_add_topic(trilha_kafka_settings *settings, trilha_arena *arena, trilha_text name,
                                              size_t *ret_index, trilha_error *err) {
  const size_t count = settings->topic_count;
  for (*ret_index = 0; *ret_index < count; ++*ret_index)
    if (trilha_text_is(name, settings->topics[*ret_index].name)) return TRILHA_OK;
  if (count == TRILHA_KAFKA_TOPICS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID",
                            "with the former topic %.*s there are more than 64; list fewer in kafka.topics, or give it "
                            "up with `trilha consumers retire`",
                            (int)name.size, name.data);
  trilha_kafka_topic_settings *topics = trilha_arena_array(arena, count + 1, sizeof *topics);
  const char *copy = trilha_arena_copy(arena, name);
  if (topics == NULL || copy == NULL) return trilha_error_no_memory(err);
  memcpy(topics, settings->topics, count * sizeof *topics);
  topics[count] = (trilha_kafka_topic_settings){.name = copy};
  settings->topics = topics;
  settings->topic_count++;
  return TRILHA_OK;
}

bool trilha_kafka_matches(const trilha_kafka_words *patterns, trilha_text name) {
  for (size_t i = 0; i < patterns->count; i++) {
    const trilha_text pattern = patterns->items[i];
    const size_t stem = pattern.size - 1;
    if (pattern.data[stem] == '*' ? name.size >= stem && memcmp(name.data, pattern.data, stem) == 0
                                  : trilha_text_equal(pattern, name))
      return true;
  }
  return false;
}

int trilha_kafka_topic_of(const trilha_kafka_settings *settings, trilha_text type) {
  for (size_t i = 0; i < settings->topic_count; i++)
    if (trilha_kafka_matches(&settings->topics[i].types, type)) return (int)i;
  return -1;
}

trilha_status trilha_kafka_type_unmapped(trilha_status status, trilha_text type, trilha_error *err) {
  return trilha_error_set(err, status, "KAFKA_TYPE_UNMAPPED", "no topic takes the type %.*s; add it to kafka.topics",
                          (int)type.size, type.data);
}
