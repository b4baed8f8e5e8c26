// The types that the modules share in their JSDoc comments. Only `tsc` reads this file.

/** The global that vendor/chart.min.js defines. */
declare class Chart {
  constructor(canvas: HTMLCanvasElement, configuration: object);
  data: { datasets: object[] };
  options: object;
  update(): void;
  destroy(): void;
}

// Pages

type Content = Node | string | number | false | undefined | Content[];
type Attributes = Record<string, string | number | boolean | undefined | EventListener>;
type Query = Record<string, string | number | boolean | undefined>;
/** The fields of a form by name. A checkbox is absent unless it is checked. */
type Values = Record<string, string>;
type Tone = "good" | "warn" | "bad" | "info" | "plain";
type SortKey = string | number | undefined;
/** A column with `sortKey` can be sorted. widgets.css and narrow.css have the class names. */
type Column<Item> = [
  title: string, cell: (item: Item) => Content, className?: string,
  sortKey?: (item: Item) => SortKey,
];
type Series<Item> = [label: string, read: (sample: Item) => number | undefined];

interface PageContext {
  query: Values;
  /** The tenant that was chosen last. */
  tenant: string;
  /** For a page that can list all tenants: the only one to list, if any. */
  listedTenant?: string;
  /** Aborts when the user leaves the page. */
  signal: AbortSignal;
  reload: () => void;
}

// The parts of the API's responses that the console reads. ../OpenAPI describes them.

type Role = "viewer" | "operator" | "admin" | "metrics" | "publisher";
interface Caller {
  name?: string; source: "file" | "store" | "local"; role: Role; tenant?: string;
  tenantFromUsername: boolean;
}
/** The nodes whose part of a response is missing. */
interface Gaps { unreachableNodes?: number[]; outdatedNodes?: number[] }
interface FromNode { node?: number; nodeName?: string }
interface ListPage<Item> extends Gaps { items: Item[]; cursor?: string }

type Figures = Record<string, number>;
interface Metrics { values: Figures; drops: Figures }
interface ClusterMetrics { total: Metrics; silent: number[] }
/** The metrics of one interval. Rates and drops are per second. */
interface Sample {
  time: number; partial: boolean; gauges: Figures; rates: Figures; drops: Figures;
  p50: Figures; p99: Figures; sinks?: Figures;
}
interface SampleList extends Gaps { time: number; samples: Sample[] }
interface Resources extends FromNode {
  memoryUsedBytes: number; memoryLimitBytes?: number; diskFreeBytes?: number;
  diskSizeBytes?: number; uptimeSeconds?: number;
}
interface Alert extends FromNode {
  name: string; severity: "warning" | "critical"; summary: string; action: string; tenant?: string;
  since?: number; consumer?: { kind: string; name?: string; stream?: string };
}
interface LogLine extends FromNode { time: number; level: string; text: string }
interface NodeOption { name: string; value: string; isDefault: boolean; description: string }
interface Listener {
  name: string; kind: string; address: string; tls: boolean; options: NodeOption[];
}
interface Certificate { listener: string; path: string; kind: string; expiresAt: number }
interface NodeConfiguration {
  listeners: Listener[]; certificates: Certificate[]; authentication: NodeOption[];
  webhooks: NodeOption[];
}
interface RangeExport {
  id: string; cluster: string; clusterVersion: number; end?: string; time: number; term: number;
  wallTime?: number;
}

interface ClusterNode {
  id: number; name: string; address: string; version: string; state: "up" | "down" | "leaving";
  isReachable: boolean; isDrained: boolean; clients: number; rangesLed: number; rangesVoted: number;
  isExcluded: boolean; isCatchingUp: boolean; isDiskFull: boolean; isSelf: boolean;
  isJoining: boolean; role: "full" | "front" | "store"; zone: string;
  isUnfit: boolean; unfitReason: string; isRecovering: boolean;
}
interface NodeList {
  zones: { name: string; nodes: number[]; mayFail: boolean }[];
  nodes: ClusterNode[]; toleratedFailures: number; brokenLinks: { from: number; to: number }[];
}
interface RebalancedNode extends FromNode {
  clientsBefore: number; clients: number; target: number; isShedding: boolean;
}
interface Rebalance {
  state: "running" | "completed" | "stopped" | "incomplete"; detail: string; startedAt: number;
  endedAt?: number; planned: number; disconnected: number; atRisk: number; nodes: RebalancedNode[];
}
interface KeyRange {
  id: string; store: string; leader?: number; voters: number[]; livingVoters: number;
  hasMajority: boolean; bytes?: number; load?: number;
}
interface LoopLoad { node: number; utilizationPercent: number }
interface BalancerDecision {
  decidedAt: number; action: string; range: string; node: number; loop: number;
  targetNode?: number; targetLoop?: number; reason: string; outcome: string;
}
interface Balancer { isPaused: boolean; loops: LoopLoad[]; decisions: BalancerDecision[] }

interface Session {
  clientID: string; user: string; online: boolean; stored: boolean; hasWill: boolean; node?: number;
  subscriptionCount: number; queuedMessages: number; queuedBytes: number;
  sessionExpiryInterval?: number; expiresAt?: number; disconnectedAt?: number;
  tenant?: string; connection?: Connection;
}
interface Connection {
  peer: string; listener: string; protocolVersion: string; webSocket: boolean; keepAlive: number;
  connectedAt: number; inFlight: number; receiveMaximum: number; node: number;
}
interface Subscription { filter: string; qos: number; noLocal: boolean; retainAsPublished: boolean }
interface Will {
  topic: string; qos: number; retain: boolean; payloadBytes: number; delaySeconds: number;
}
interface Traffic { messagesIn: number; messagesOut: number; bytesIn: number; bytesOut: number }
interface RankedClient extends Traffic {
  tenant: string; clientID: string; user: string; connectedAt: number; rate?: number;
}
interface SessionDetail extends Session {
  will?: Will; traffic?: Traffic; subscriptions: Subscription[];
}
interface Group {
  name: string; ordered: boolean; members: number; onlineMembers: number; inFlight: number;
  queuedMessages: number; queuedBytes: number; group: string; filter: string; strategy?: string;
}
interface Blocker { code: string; text: string; sequence?: number; member?: string }
interface Consumer {
  kind: "group" | "sink" | "reader" | "session"; tenant: string; name: string; group?: string;
  stream?: string; filter?: string; backlog?: number; backlogBytes?: number; rate?: number;
  oldestAgeSeconds?: number; deadLetters?: number; retentionPercent?: number; blockedBy?: Blocker;
}
interface ConsumerList { items: Consumer[]; truncated: boolean; warnings: string[] }

interface Payload { payload?: string; payloadBase64?: string; payloadBytes?: number }
interface Message extends Payload {
  topic: string; qos: number; publisher: string; publishedAt?: number; expiresAt?: number;
  contentType?: string; responseTopic?: string;
  userProperties?: { name: string; value: string }[];
}
interface RetainedTopic extends Payload { topic: string; qos: number; publishedAt?: number }
/** A watched or retained message. It is the last of `count` that were seen on its topic. */
interface TopicMessage extends Payload {
  topic?: string; time?: number; qos?: number; retain?: boolean; clientID?: string; count?: number;
  truncated?: boolean;
}

type Settings = Record<string, string | number | boolean>;
interface Tenant {
  name: string; users: number; bans: number; keys: number; hasRules: boolean; connections?: number;
  source: "store" | "file" | "builtIn" | "implicit"; settings: Settings; fileSettings?: Settings;
  rates?: Traffic;
}
interface Quota { name: string; used: number; limit?: number }
interface TenantUsage extends Gaps {
  tenant: string; connections: number; rates: Figures; totals: Figures; quotas: Quota[];
}
interface TenantDetail extends Tenant { effectiveSettings: Settings; inheritedSettings: Settings }
interface Setting {
  name: string; group: string; description: string; type: "flag" | "number" | "choice" | "text";
  unit?: string; default: Settings[string]; valid: string; choices: string[]; applies: string;
}
interface User { tenant: string; name: string; algorithm: string; revision: number }
interface APIKey {
  name: string; role: Role; tenant?: string; createdAt: number; expiresAt?: number;
  expired?: boolean; lastUsedAt?: number;
}
interface RuleSet {
  tenant?: string; text: string; format: string; byteCount: number; locked?: boolean;
  revision: number;
}
interface RuleFile { path: string; format: string; text: string }
interface RuleRemark { line?: number; text: string }
interface RuleDecision {
  action: string; allowed: boolean; allowedNow: boolean; partly: boolean; text: string;
}
interface RuleCheck {
  valid: boolean; error?: RuleRemark; warnings: RuleRemark[]; ruleCount?: number;
  trial?: { tenant: string; notes: string[]; results: RuleDecision[] };
}
type BanKind = "client" | "user" | "address" | "network";
interface Ban extends Partial<Record<BanKind, string>> {
  tenant?: string; expiresAt?: number; reason?: string; locked?: boolean;
}

interface Finding {
  code: string; effect: "none" | "delays" | "mayPrevent" | "prevents"; text: string;
}
/** Something that happened to a client `count` times. */
interface Incident extends FromNode {
  tenant?: string; clientID?: string; reason: string; count: number; lastAt: number;
}
interface RecentDrop extends Incident {
  role: "subscriber" | "publisher"; topic?: string; text: string;
}
interface Refusal extends Incident { user?: string; peer: string; listener: string }
interface Explanation extends Gaps {
  verdict: "delivered" | "queued" | "possible" | "notDelivered"
    | "connected" | "notConnected" | "refused" | "banned" | "unknown";
  topic: string; summary: string; assumption?: string; findings: Finding[]; drops: RecentDrop[];
  refusals: Refusal[];
}
interface TraceRecord extends TopicMessage {
  time: number; node: number; direction: "in" | "out" | "event"; type: string; clientID: string;
  peer: string; topic?: string; detail: string;
}
interface TraceRecords extends Gaps { records: TraceRecord[]; skipped: number; finished: boolean }

type ConnectorRole = "sink" | "source";

/** The state of a sink or source, or of one of its partitions. */
interface ConnectorProgress {
  state: string;
  backlog: number;
  oldestAgeSeconds: number;
  delivered: number;
  lastError?: string;
  lastErrorAt?: number;
}

interface ConnectorPartition extends ConnectorProgress {
  partition: number;
  owner?: string;
}

interface ConnectorStatus extends ConnectorProgress {
  name: string;
  tenant: string;
  kind: string;
  summary: string;
  topics: string[];
  revision: number;
  paused: boolean;
  deadLetters: number;
  partitions: ConnectorPartition[];
  definition?: object;
  warnings?: string[];
}

interface DeadLetter extends Payload {
  id: string;
  topic: string;
  publishedAt: number;
  reason: string;
}

interface StreamSize {
  messages: number;
  bytes: number;
  oldestAt?: number;
}

interface Stream extends StreamSize {
  name: string;
  tenant: string;
  revision: number;
  state: string;
  definition: {
    topics: string[]; key: string; partitions: number; keep: { age: string; bytes: string };
  };
  partitions: (StreamSize & { partition: number })[];
  readers?: StreamReader[];
  readersComplete?: boolean;
}

interface StreamReader {
  kind: string; name: string; filter: string; connected: boolean; backlog?: number; lag?: number;
  oldestAt?: number; gap: boolean;
}
