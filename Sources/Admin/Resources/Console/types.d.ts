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
type Column<Item> = [title: string, cell: (item: Item) => Content, className?: string];
type Series = [label: string, read: (sample: Sample) => number | undefined];

interface PageContext {
  query: Values;
  tenant: string;
  /** Aborts when the user leaves the page. */
  signal: AbortSignal;
  reload: () => void;
}

/** The metrics of one interval. Rates are per second, and absent in the first sample. */
interface Sample {
  time: number;
  gauges: Record<string, number>;
  rates?: Record<string, number>;
  drops?: Record<string, number>;
  p50: Record<string, number | undefined>;
  p99: Record<string, number | undefined>;
}

// The parts of the API's responses that the console reads. ../OpenAPI describes them.

type Role = "viewer" | "operator" | "admin";
interface Caller { name?: string; source: "file" | "store" | "local"; role: Role; tenant?: string }
interface ListPage<Item> { items: Item[]; cursor?: string }

interface Metrics {
  values: Record<string, number>;
  drops: Record<string, number>;
  latency: Record<string, { buckets: number[] }>;
}
interface ClusterMetrics {
  time: number; latencyBounds: number[]; total: Metrics; silent: number[];
  nodes: (Metrics & { node: number; epoch: number })[];
}

interface ClusterNode {
  id: number; name: string; address: string; version: string; state: "up" | "down" | "leaving";
  isReachable: boolean; isDrained: boolean; clients: number; rangesLed: number; rangesVoted: number;
  isExcluded: boolean; isCatchingUp: boolean; isDiskFull: boolean;
}
interface NodeList {
  nodes: ClusterNode[]; toleratedFailures: number; brokenLinks: { from: number; to: number }[];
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
}
interface Connection {
  peer: string; listener: string; protocolVersion: string; webSocket: boolean; keepAlive: number;
  connectedAt: number; inFlight: number; receiveMaximum: number; node: number;
}
interface Subscription { filter: string; qos: number; noLocal: boolean; retainAsPublished: boolean }
interface SessionDetail extends Session { connection?: Connection; subscriptions: Subscription[] }
interface Group {
  name: string; ordered: boolean; members: number; onlineMembers: number; inFlight: number;
  queuedMessages: number; queuedBytes: number;
}

interface Payload { payload?: string; payloadBase64?: string }
interface Message extends Payload {
  topic: string; qos: number; publisher: string; publishedAt?: number; expiresAt?: number;
  payloadBytes?: number; contentType?: string; responseTopic?: string;
  userProperties?: { name: string; value: string }[];
}
interface RetainedTopic { topic: string; byteCount: number }

interface Tenant {
  name: string; users: number; bans: number; keys: number; hasRules: boolean;
  settings: Record<string, unknown>; effectiveSettings?: Record<string, unknown>;
}
interface User { name: string; algorithm: string; revision: number }
type BanKind = "client" | "user" | "address" | "network";
interface Ban extends Partial<Record<BanKind, string>> {
  tenant?: string; expiresAt?: number; reason?: string;
}

interface Finding { effect: "none" | "delays" | "mayPrevent" | "prevents"; text: string }
interface RecentDrop {
  reason: string; count: number; lastAt: number; node: number; topic?: string; text: string;
}
interface Explanation {
  verdict: "delivered" | "queued" | "possible" | "notDelivered"; summary: string;
  findings: Finding[]; drops: RecentDrop[]; unreachableNodes: number[];
}
interface TraceRecord extends Payload {
  time: number; node: number; direction: "in" | "out" | "event"; type: string; clientID: string;
  peer: string; topic?: string; detail: string;
}
interface TraceRecords {
  records: TraceRecord[]; skipped: number; finished: boolean; unreachableNodes: number[];
}

/** The state of a sink or source, or of one of its partitions. */
interface ConnectorProgress {
  state: string;
  backlog: number;
  oldestAgeSeconds: number;
  delivered: number;
  lastError?: string;
}

interface ConnectorPartition extends ConnectorProgress {
  partition: number;
  owner?: string;
}

interface ConnectorStatus extends ConnectorProgress {
  name: string;
  kind: string;
  summary: string;
  topics: string[];
  revision: number;
  paused: boolean;
  deadLetters: number;
  partitions: ConnectorPartition[];
  definition?: object;
}

interface DeadLetter {
  topic: string;
  publishedAt: number;
  reason: string;
  payload?: string;
}
