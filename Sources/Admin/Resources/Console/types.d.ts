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

// The console's names for the responses of the API. `make docs` generates the namespace `API`.

type Role = API.Caller["role"];
type Caller = API.Caller;
/** The nodes whose part of a response is missing. */
type Gaps = Pick<API.SessionPage, "unreachableNodes" | "outdatedNodes">;
type FromNode = Pick<API.Alert, "node" | "nodeName">;
interface ListPage<Item> extends Gaps { items: Item[]; cursor?: string }

type Figures = Record<string, number>;
type Metrics = API.MetricValues;
type ClusterMetrics = API.ClusterMetrics;
type Sample = API.MetricsSample;
type SampleList = Pick<API.History, "time" | "samples"> & Gaps;
type Resources = API.Resources;
type Alert = API.Alert;
type LogLine = API.LogLine;
type NodeOption = API.Option;
type Listener = API.Listener;
type Certificate = API.Certificate;
type NodeConfiguration = API.NodeConfiguration;
type RangeExport = API.Export;

type ClusterNode = API.Node;
/** The DOM has this name too, so it cannot be an alias. */
interface NodeList extends API.NodeList {}
/** A rebalance that has started. */
type Rebalance = Required<API.Rebalance> & { state: Exclude<API.Rebalance["state"], "none"> };
type RebalancedNode = Rebalance["nodes"][number];
type KeyRange = API.Range;
type LoopLoad = API.LoopLoad;
type BalancerDecision = API.BalancerDecision;
type Balancer = API.Balancer;

type Session = API.Session;
type Connection = API.Connection;
type Subscription = API.Subscription;
type Will = NonNullable<SessionDetail["will"]>;
type Traffic = API.ConnectionTraffic;
type RankedClient = API.RankedClient;
type TopicRanking = API.TopicRanking;
type TopicRankingRow = TopicRanking["items"][number];
type QueuedExpiry = {
  tenant?: string; client?: string; filter: string; before?: string; dryRun?: boolean;
};
type QueuedPurge = API.QueuedPurge;
type SessionDetail = API.SessionDetail;
type Group = API.Group;
type Blocker = Omit<NonNullable<Consumer["blockedBy"]>, "code"> & { code: string };
type Consumer = API.Consumer;
type ConsumerList = API.ConsumerList;

type Payload = Pick<API.RetainedTopic, "payload" | "payloadBase64" | "payloadBytes">;
/** A retained, queued or stored message. */
type Message = API.RetainedMessage & Payload;
type RetainedTopic = API.RetainedTopic & { qos: number };
/** A watched or retained message. It is the last of `count` that were seen on its topic. */
type TopicMessage = Partial<TraceRecord>;

type Settings = Record<string, Setting["default"]>;
type Tenant = Omit<API.Tenant, "settings" | "fileSettings"> & {
  source: NonNullable<API.Tenant["source"]>; settings: Settings; fileSettings?: Settings;
};
type Quota = TenantUsage["quotas"][number];
type TenantUsage = API.TenantUsage & { rates: Figures; totals: Figures };
type TenantDetail = Tenant & { effectiveSettings: Settings; inheritedSettings: Settings };
type Setting = API.Setting;
type User = API.User;
type APIKey = API.Key;
type RuleSet = API.Rules & { text: string };
type RuleFile = API.RuleFile;
type RuleRemark = API.RuleRemark;
type RuleDecision = NonNullable<RuleCheck["trial"]>["results"][number];
type RuleCheck = API.RuleCheck;
type BanKind = "client" | "user" | "address" | "network" | "certificate";
type Ban = API.Ban;

type Finding = API.Finding;
type RecentDrop = API.RecentDrop;
type Refusal = API.Refusal;
/** Something that happened to a client `count` times. */
type Incident = RecentDrop | Refusal;
type Explanation = API.Explanation & { refusals: Refusal[] };
type TraceRecord = API.TraceRecord;
type TraceRecords = API.TraceRecords;

type ConnectorRole = "sink" | "source";
/** The state of a sink or source, or of one of its partitions. */
type ConnectorProgress = Omit<ConnectorPartition, "partition" | "owner">;
type ConnectorPartition = API.ConnectorPartition;
type ConnectorStatus = API.ConnectorStatus;
type DeadLetter = API.DeadLetter & { publishedAt: number };

type StreamSize = Pick<Stream, "messages" | "bytes" | "oldestAt">;
/** A response has every part of the definition, which a request may leave out. */
type Stream = API.Stream & {
  definition: { key: string; partitions: number; keep: { age: string; bytes: string } };
};
type StreamReader = API.StreamReader;
