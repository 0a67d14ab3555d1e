// The option `kafka` of a bus.

type Start = 'start' | 'end' | number;

/** The section `kafka` of trilha.yaml. */
export interface KafkaSettings {
  /** The bootstrap addresses, each as 'host:port'. */
  brokers: readonly string[];
  /** The settings of TLS for the connections to the brokers. Without TLS, a PLAIN password or a token needs `false`. */
  tls?:
    | boolean
    | {
        /** A PEM file with the certificates to trust. */
        ca_file?: string;
        /** A PEM file with the client's certificate. */
        certificate_file?: string;
        /** A private file with that certificate's key. */
        key_file?: string;
      };
  /** With OAUTHBEARER, the token comes from a file or from a program's output, and is renewed before it expires. */
  sasl?:
    | {
        /** How the password is checked. Default: 'PLAIN'. */
        mechanism?: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512';
        /** The login. */
        username: string;
        /** The login's password. */
        password: string;
      }
    | {
        /** It is the default with a token. */
        mechanism?: 'OAUTHBEARER';
        /** A file with the token. It is read every second. */
        token_file: string;
        /** SASL extensions, each as 'name=value'. */
        extensions?: readonly string[];
      }
    | {
        /** It is the default with a token. */
        mechanism?: 'OAUTHBEARER';
        /**
         * A program and its arguments that print the token, or JSON with `access_token`. It runs again at half of the
         * token's life.
         */
        token_command: readonly string[];
        /** SASL extensions, each as 'name=value'. */
        extensions?: readonly string[];
      };
  /** Further librdkafka properties, each as 'name=value'. */
  properties?: readonly string[];
  /** A type belongs to the first topic that lists it, by name or by a prefix that ends in '*'. */
  topics: readonly {
    /** The topic's name. */
    name: string;
    /** Its event types: exact names, or prefixes that end in '*'. */
    types: readonly string[];
    /** Its partition count. Producers wait while the topic has another. Default: 12. */
    partitions?: number;
    /** The replication factor for `trilha kafka topics --create`. Default: up to 3. */
    replicas?: number;
    /** Its compaction is meant. By default, messages for a compacted topic wait. */
    compacted?: boolean;
  }[];
  /** The bus copies these types from its log to their topics. */
  forward?: {
    /** The exact names of the forwarded types. */
    types: readonly string[];
    /** Where a type without a cursor begins: 'start' (default), 'end' or a sequence number. */
    from?: Start;
  };
  /** inscrever() and consume() of these colonies read from consumer groups. */
  consume?: {
    /** Exact names, or prefixes that end in '*'. */
    colonies: readonly string[];
    /**
     * Where a new group begins: 'start', 'end' or the publisher's sequence number. Default: the consumer's own start.
     */
    from?: Start;
    /** Precedes the colony's name in the id of its consumer group. Default: 'trilha.'. */
    group_prefix?: string;
    /**
     * How many seconds the ids of handled events are kept, to drop repeats; 0: none. Default: 604,800, which is a
     * week.
     */
    deduplicate_s?: number;
  };
}

/** @internal As JSON: the option, else the variable TRILHA_KAFKA. */
export function kafkaSettings(option: KafkaSettings | undefined): string | undefined {
  return option === undefined ? process.env.TRILHA_KAFKA || undefined : JSON.stringify(option);
}
