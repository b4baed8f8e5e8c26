// The list of pages, in the order of the menu.

import { alertsPage } from "./page-alerts.js";
import { backupPage } from "./page-backup.js";
import { bansPage } from "./page-bans.js";
import { clientPage } from "./page-client.js";
import { clientsPage } from "./page-clients.js";
import { clusterPage, nodePage } from "./page-cluster.js";
import { configurationPage } from "./page-configuration.js";
import { consumersPage } from "./page-consumers.js";
import { groupPage } from "./page-group.js";
import { dropsPage, refusalsPage } from "./page-incidents.js";
import { keysPage } from "./page-keys.js";
import { logPage } from "./page-log.js";
import { messagesPage } from "./page-messages.js";
import { delayedPage } from "./page-delayed.js";
import { overviewPage } from "./page-overview.js";
import { rangesPage } from "./page-ranges.js";
import { accessRulesPage, clusterRulesPage, tenantRulesPage } from "./page-rules.js";
import { settingsPage } from "./page-settings.js";
import { sinkPage, sinksPage } from "./page-sinks.js";
import { streamPage, streamsPage } from "./page-streams.js";
import { subscriptionsPage } from "./page-subscriptions.js";
import { tenantsPage } from "./page-tenants.js";
import { topicLoadPage } from "./page-topic-load.js";
import { topicsPage } from "./page-topics.js";
import { tracePage } from "./page-trace.js";
import { trafficPage } from "./page-traffic.js";
import { usagePage } from "./page-usage.js";
import { usersPage } from "./page-users.js";
import { whyPage } from "./page-why.js";

/**
 * @typedef {object} Page
 * @property {string} name the name in the URL
 * @property {string} title
 * @property {string} summary
 * @property {(context: PageContext) => Content} render
 * @property {"cluster" | "tenant" | "tenants"} scope what the page shows: the cluster, which a key
 *   that is limited to a tenant cannot see; one tenant; or all tenants unless the URL names one
 * @property {Role} [role] the lowest role that can open the page
 * @property {import("./icons.js").IconName} [icon] pages with an icon are in the menu
 * @property {string} [menuTitle] if it differs from the title
 * @property {string} [section] the heading above this and the following menu entries
 * @property {string} [parent] the menu entry that is marked while the page is open
 * @property {boolean} [isTab] true if the page is a tab beside its parent
 * @property {boolean} [isForwarding] true if the page only opens one of its tabs
 */

/** @type {Page[]} */
export const pages = [
  {
    name: "overview", title: "Overview", icon: "chart", section: "Cluster",
    summary: "Traffic of all nodes and tenants in the last hour.",
    scope: "cluster", render: overviewPage,
  },
  {
    name: "cluster", title: "Nodes", icon: "servers",
    summary: "The state, clients, memory and disk of each node.",
    scope: "cluster", render: clusterPage,
  },
  {
    name: "ranges", title: "Ranges", parent: "cluster", isTab: true,
    summary: "Where the data lives, who leads it, and what the balancer does.",
    scope: "cluster", render: rangesPage,
  },
  {
    name: "node", title: "Node", parent: "cluster",
    summary: "One node and its last hour.",
    scope: "cluster", render: nodePage,
  },
  {
    name: "alerts", title: "Alerts", menuTitle: "Alerts and log", icon: "bell",
    summary: "What needs attention now.",
    scope: "cluster", render: alertsPage,
  },
  {
    name: "log", title: "Log", parent: "alerts", isTab: true, role: "admin",
    summary: "The latest lines of all nodes, newest first.",
    scope: "cluster", render: logPage,
  },
  {
    name: "configuration", title: "Configuration", icon: "file", role: "admin",
    summary: "What a node runs with. To change it, edit the node's configuration file.",
    scope: "cluster", render: configurationPage,
  },
  {
    name: "backup", title: "Backup", icon: "archive", role: "admin",
    summary: "A copy of the data of the whole cluster.",
    scope: "cluster", render: backupPage,
  },
  {
    name: "clients", title: "Clients", icon: "device", section: "Data",
    summary: "Connected clients and offline sessions on all nodes.",
    scope: "tenants", render: clientsPage,
  },
  {
    name: "client", title: "Client", parent: "clients",
    summary: "One session with its connection, subscriptions and queue.",
    scope: "tenant", render: clientPage,
  },
  {
    name: "traffic", title: "Traffic", parent: "clients", isTab: true,
    summary: "Who sends (in) or receives (out) the most, on all nodes.",
    scope: "tenants", render: trafficPage,
  },
  {
    name: "subscriptions", title: "Subscriptions", parent: "clients", isTab: true,
    summary: "Who is subscribed to what.",
    scope: "tenant", render: subscriptionsPage,
  },
  {
    name: "consumers", title: "Consumers", icon: "queue",
    summary: "How far behind each group, sink, stream reader and session is, and what blocks it.",
    scope: "tenants", render: consumersPage,
  },
  {
    name: "group", title: "Shared group", parent: "consumers",
    summary: "The state, the members and the messages of one shared subscription.",
    scope: "tenant", render: groupPage,
  },
  {
    name: "topics", title: "Topic tree", menuTitle: "Topics", icon: "tree",
    summary: "Retained messages, and everything that is published while this page is open.",
    scope: "tenant", render: topicsPage,
  },
  {
    name: "topic-load", title: "Load", parent: "topics", isTab: true,
    summary: "The topics with the most traffic, on all nodes.",
    scope: "tenants", render: topicLoadPage,
  },
  {
    name: "delayed", title: "Delayed", parent: "topics", isTab: true,
    summary: "The messages that wait for their time.",
    scope: "tenant", render: delayedPage,
  },
  {
    name: "messages", title: "Publish and watch", parent: "topics", isTab: true,
    summary: "Send a message, and see what is published to a topic filter.",
    scope: "tenant", render: messagesPage,
  },
  {
    name: "streams", title: "Streams", icon: "clock",
    summary: "The stored history of topics, which any client can replay.",
    scope: "tenants", render: streamsPage,
  },
  {
    name: "stream", title: "Stream", parent: "streams",
    summary: "The partitions and the stored messages of one stream.",
    scope: "tenant", render: streamPage,
  },
  {
    name: "sinks", title: "Sinks and sources", icon: "plug",
    summary: "Messages that go to other systems, or come from them.",
    scope: "tenants", render: sinksPage,
  },
  {
    name: "sink", title: "Sink or source", parent: "sinks",
    summary: "The partitions and the dead letters of one sink or source.",
    scope: "tenant", render: sinkPage,
  },
  {
    name: "why", title: "Why", icon: "question", section: "Diagnose",
    summary: "Find out why a client cannot connect, or misses the messages of a topic.",
    scope: "tenant", render: whyPage,
  },
  {
    name: "refusals", title: "Refused logins", icon: "lock",
    summary: "The clients that could not connect recently, and why.",
    scope: "tenants", render: refusalsPage,
  },
  {
    name: "drops", title: "Dropped messages", icon: "drop",
    summary: "The clients that lost messages recently, and why.",
    scope: "tenants", render: dropsPage,
  },
  {
    name: "trace", title: "Trace", icon: "pulse",
    summary: "Follow the packets of a client, a topic or an address on all nodes.",
    scope: "tenant", render: tracePage,
  },
  {
    name: "users", title: "Users", icon: "person", section: "Access",
    summary: "MQTT users that are stored in the cluster.",
    scope: "tenants", render: usersPage,
  },
  {
    name: "access", title: "Access rules", icon: "shield", isForwarding: true,
    summary: "Who may publish and subscribe to which topics.",
    scope: "tenant", render: accessRulesPage,
  },
  {
    name: "cluster-rules", title: "Rules for all tenants", parent: "access", isTab: true,
    summary: "Who may publish and subscribe to which topics. apus ctl rules uses this set too.",
    scope: "cluster", render: clusterRulesPage,
  },
  {
    name: "rules", title: "Rules of a tenant", parent: "access", isTab: true,
    summary: "A tenant's own rules cannot allow what the rules for all tenants deny.",
    scope: "tenant", render: tenantRulesPage,
  },
  {
    name: "bans", title: "Bans", icon: "ban",
    summary: "Clients, users, addresses and certificates that may not connect.",
    scope: "tenants", render: bansPage,
  },
  {
    name: "keys", title: "API keys", icon: "key", role: "admin",
    summary: "Keys for this console, the command line and the HTTP API.",
    scope: "tenants", render: keysPage,
  },
  {
    name: "tenants", title: "Tenants", icon: "building",
    summary: "Each tenant has its own clients, topics, users and quotas.",
    scope: "cluster", render: tenantsPage,
  },
  {
    name: "usage", title: "Tenant usage", parent: "tenants", isTab: true,
    summary: "The traffic of one tenant, and how much of its quotas it uses.",
    scope: "tenant", render: usagePage,
  },
  {
    name: "tenant", title: "Tenant settings", parent: "tenants", isTab: true,
    summary: "The settings and quotas that are in force.",
    scope: "tenant", render: settingsPage,
  },
];
