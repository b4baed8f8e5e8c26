// The list of pages, in the order of the menu.

import { bansPage } from "./page-bans.js";
import { clientPage } from "./page-client.js";
import { clientsPage } from "./page-clients.js";
import { clusterPage } from "./page-cluster.js";
import { messagesPage } from "./page-messages.js";
import { overviewPage } from "./page-overview.js";
import { groupPage, queuesPage } from "./page-queues.js";
import { retainedPage } from "./page-retained.js";
import { sinkPage, sinksPage } from "./page-sinks.js";
import { tenantPage, tenantsPage } from "./page-tenants.js";
import { tracePage } from "./page-trace.js";
import { usersPage } from "./page-users.js";
import { whyPage } from "./page-why.js";

/**
 * @typedef {object} Page
 * @property {string} name the name in the URL
 * @property {string} title
 * @property {string} summary
 * @property {(context: PageContext) => Content} render
 * @property {import("./icons.js").IconName} [icon] pages with an icon are in the menu
 * @property {string} [section] the heading above this and the following menu entries
 * @property {string} [parent] the menu entry that is marked while the page is open
 * @property {boolean} [isClusterWide] true if a key that is limited to a tenant cannot open it
 */

/** @type {Page[]} */
export const pages = [
  {
    name: "overview", title: "Overview", icon: "chart", section: "Cluster", isClusterWide: true,
    summary: "Traffic of all nodes and tenants, live.", render: overviewPage,
  },
  {
    name: "cluster", title: "Nodes and ranges", icon: "servers", isClusterWide: true,
    summary: "Where the data lives, who leads it, and what the balancer does.", render: clusterPage,
  },
  {
    name: "clients", title: "Clients", icon: "device", section: "Data",
    summary: "Connected clients and offline sessions on all nodes.", render: clientsPage,
  },
  {
    name: "client", title: "Client", parent: "clients",
    summary: "One session with its connection, subscriptions and queue.", render: clientPage,
  },
  {
    name: "retained", title: "Retained messages", icon: "tree",
    summary: "The last retained message of each topic.", render: retainedPage,
  },
  {
    name: "queues", title: "Groups and queues", icon: "queue",
    summary: "Shared subscriptions, and the consumers that fall behind.", render: queuesPage,
  },
  {
    name: "group", title: "Shared group", parent: "queues",
    summary: "The members and the backlog of one shared subscription.", render: groupPage,
  },
  {
    name: "sinks", title: "Sinks and sources", icon: "plug",
    summary: "Messages that go to other systems, or come from them.", render: sinksPage,
  },
  {
    name: "sink", title: "Sink or source", parent: "sinks",
    summary: "The partitions and the dead letters of one sink or source.", render: sinkPage,
  },
  {
    name: "why", title: "Why", icon: "question", section: "Tools",
    summary: "Find out whether a client gets the messages of a topic, and if not, why.",
    render: whyPage,
  },
  {
    name: "trace", title: "Trace", icon: "pulse",
    summary: "Follow the packets of a client, a topic or an address on all nodes.",
    render: tracePage,
  },
  {
    name: "messages", title: "Publish and watch", icon: "arrows",
    summary: "Send a message, and see what is published to a topic filter.", render: messagesPage,
  },
  {
    name: "users", title: "Users", icon: "person", section: "Access",
    summary: "MQTT users that are stored in the cluster.", render: usersPage,
  },
  {
    name: "bans", title: "Bans", icon: "ban",
    summary: "Clients, users and addresses that may not connect.", render: bansPage,
  },
  {
    name: "tenants", title: "Tenants", icon: "building", isClusterWide: true,
    summary: "Tenants that are stored in the cluster.", render: tenantsPage,
  },
  {
    name: "tenant", title: "Tenant settings", icon: "sliders",
    summary: "The settings and quotas that are in force.", render: tenantPage,
  },
];
