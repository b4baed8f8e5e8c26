// The fields of sinks and sources that have a control. The others are edited as JSON.

/**
 * @typedef {object} ConnectorField
 * @property {string} path the member of the definition, such as `http.url`
 * @property {string} label
 * @property {"list" | "flag"} [type] text by default
 * @property {string} [example]
 * @property {string} [hint]
 * @property {boolean} [isRequired]
 */

const secret = "In sinks.secretsDirectory on every node.";
const template = "May use ${tenant}, ${topic[1]}, ${payload.name} and more.";

/** @type {ConnectorField[]} */
export const commonFields = [
  {
    path: "topics", label: "Topics", type: "list", example: "devices/#", isRequired: true,
    hint: "Separate several with commas.",
  },
  { path: "where", label: "Only if", example: "payload.temperature > 30" },
];

/** @type {ConnectorField[]} */
const http = [
  { path: "http.url", label: "URL", example: "https://example.org/ingest", isRequired: true },
  { path: "http.tokenFile", label: "File with a bearer token", hint: secret },
  { path: "http.body", label: "Body for each message", hint: template },
];

/** @type {ConnectorField[]} */
const mqtt = [
  { path: "mqtt.address", label: "Address", example: "broker.example.org:1883", isRequired: true },
  { path: "mqtt.tls", label: "Use TLS", type: "flag" },
  { path: "mqtt.user", label: "User" },
  { path: "mqtt.passwordFile", label: "File with the password", hint: secret },
  { path: "mqtt.localPrefix", label: "Topic prefix here" },
  { path: "mqtt.remotePrefix", label: "Topic prefix there", example: "site1/" },
];

/** @type {ConnectorField[]} */
const kafka = [
  { path: "kafka.servers", label: "Servers", type: "list", example: "host:9092", isRequired: true },
  { path: "kafka.tls", label: "Use TLS", type: "flag" },
  { path: "kafka.sasl.mechanism", label: "SASL mechanism", example: "SCRAM-SHA-512" },
  { path: "kafka.sasl.user", label: "User" },
  { path: "kafka.sasl.passwordFile", label: "File with the password", hint: secret },
];

/** @type {ConnectorField[]} */
const postgres = [
  { path: "postgres.address", label: "Address", example: "db.example.org:5432", isRequired: true },
  { path: "postgres.tls", label: "Use TLS", type: "flag" },
  { path: "postgres.database", label: "Database", isRequired: true },
  { path: "postgres.user", label: "User", isRequired: true },
  { path: "postgres.passwordFile", label: "File with the password", hint: secret },
  {
    path: "postgres.table", label: "Table",
    hint: "With the columns id, topic, time and payload. A sink for all tenants adds tenant.",
  },
  { path: "postgres.statement", label: "Statement instead of a table", hint: template },
];

/** @type {ConnectorField[]} */
const republish = [
  { path: "republish.topic", label: "New topic", hint: template, isRequired: true },
  { path: "republish.payload", label: "New payload" },
  { path: "republish.tenant", label: "New tenant", hint: "A sink for all tenants needs one." },
];

/** @type {Record<ConnectorRole, Record<string, [title: string, fields: ConnectorField[]]>>} */
export const connectorKinds = {
  sink: {
    http: ["HTTP server", http],
    mqtt: ["MQTT broker", mqtt],
    kafka: ["Kafka", [...kafka, { path: "kafka.topic", label: "Kafka topic", isRequired: true }]],
    postgres: ["PostgreSQL", postgres],
    republish: ["Another topic", republish],
  },
  source: {
    mqtt: ["MQTT broker", mqtt],
    kafka: ["Kafka", [...kafka, { path: "publish.topic", label: "MQTT topic", hint: template }]],
  },
};
