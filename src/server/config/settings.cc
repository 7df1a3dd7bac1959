// SPDX-License-Identifier: Apache-2.0
#include "server/config/settings.h"

#include <algorithm>
#include <type_traits>
#include <vector>

#include "archive/s3/store_url.h"
#include "base/check.h"
#include "base/duration.h"
#include "base/list_items.h"
#include "base/text/byte_size.h"
#include "db/option_table.h"
#include "net/endpoint.h"
#include "replica/types/member_addresses.h"
#include "server/config/config.h"
#include "server/config/setting_options.h"
#include "server/config/setting_values.h"

namespace firn::server {

namespace {

Result<std::string> ParseText(std::string_view text) { return std::string(text); }
std::string FormatText(std::string text) { return text; }

Result<std::string> ParseOptionalAddress(std::string_view text) {
  if (!text.empty()) {
    FIRN_TRY(CheckAddress(text));
  }
  return std::string(text);
}

Result<std::string> ParsePageAddress(std::string_view text) {
  constexpr std::string_view kScheme = "https://";
  if (!text.starts_with(kScheme)) {
    return ParseOptionalAddress(text);
  }
  FIRN_TRY(CheckAddress(text.substr(kScheme.size())));
  return std::string(text);
}

Result<std::string> ParseAddressOrSocket(std::string_view text) {
  if (!net::UnixPathOf(text)) {
    return ParseOptionalAddress(text);
  }
  FIRN_TRY(CheckEndpoint(text));
  return std::string(text);
}

Result<std::string> ParseAddressList(std::string_view text) {
  for (const std::string& address : SplitAddresses(std::string(text))) {
    FIRN_TRY(CheckAddress(address));
  }
  return std::string(text);
}

Result<std::string> ParseEndpoints(std::string_view text) {
  for (const std::string& address : ListItems(text)) {
    FIRN_TRY(CheckEndpoint(address));
  }
  return std::string(text);
}

Result<std::string> ParseMetricsUrls(std::string_view text) {
  for (const std::string& url : SplitAddresses(std::string(text))) {
    FIRN_TRY(CheckUrl(url));
  }
  return std::string(text);
}

Result<EtcdRetention> ParseRetention(std::string_view text) {
  constexpr std::uint64_t kRevisionsMax = 1'000'000'000'000;
  EtcdRetention retention;
  if (text.find_first_not_of("0123456789") != std::string_view::npos) {
    FIRN_TRY_ASSIGN(retention.time, ParseTime(text));
  } else if (!text.empty()) {
    FIRN_TRY_ASSIGN(retention.revisions, ParseCount(text, kRevisionsMax));
  }
  return retention;
}

std::string FormatRetention(EtcdRetention retention) {
  return retention.revisions != 0      ? std::to_string(retention.revisions)
         : retention.time.count() != 0 ? FormatDuration(retention.time)
                                       : "";
}

// The error does not repeat the text, which may hold a secret.
Result<std::string> ParseOptionalUrl(std::string_view text) {
  if (!text.empty()) {
    FIRN_TRY(s3::ParseStoreUrl(text));
  }
  return std::string(text);
}

std::string FormatPeriod(std::chrono::milliseconds period) {
  const auto days = std::chrono::floor<std::chrono::days>(period);
  return days == period ? std::to_string(days.count()) + "d" : FormatDuration(period);
}

template <typename Value>
struct ValueType {
  std::string_view placeholder;
  Result<Value> (*parse)(std::string_view text);
  std::string (*format)(Value value);
  bool is_secret = false;
};

constexpr ValueType<std::string> kDirectory{"DIR", ParseText, FormatText};
constexpr ValueType<std::string> kTokenType{"TYPE", ParseText, FormatText};
constexpr ValueType<std::string> kFile{"FILE", ParseText, FormatText};
constexpr ValueType<std::string> kMemberName{"NAME", ParseText, FormatText};
constexpr ValueType<std::string> kMemberList{"NAME=URL,…", ParseText, FormatText};
constexpr ValueType<std::string> kSecret{"SECRET", ParseText, FormatText, true};
constexpr ValueType<std::string> kAddress{"HOST:PORT", ParseOptionalAddress, FormatText};
constexpr ValueType<std::string> kPageAddress{"HOST:PORT", ParsePageAddress, FormatText};
constexpr ValueType<std::string> kAddressOrSocket{"HOST:PORT", ParseAddressOrSocket, FormatText};
constexpr ValueType<std::string> kDomain{"DOMAIN", ParseText, FormatText};
constexpr ValueType<std::string> kAddressList{"HOST:PORT,…", ParseAddressList, FormatText};
constexpr ValueType<std::string> kEndpoints{"HOST:PORT,…", ParseEndpoints, FormatText};
constexpr ValueType<std::string> kNameList{"NAME,…", ParseText, FormatText};
constexpr ValueType<std::string> kMetricsUrls{"URL,…", ParseMetricsUrls, FormatText};
constexpr ValueType<std::size_t> kBytes{"BYTES", ParseBytes, text::ExactSize};
constexpr ValueType<std::chrono::milliseconds> kDuration{"TIME", ParseTime, FormatDuration};
constexpr ValueType<std::chrono::milliseconds> kPeriod{"TIME", ParseTime, FormatPeriod};
constexpr ValueType<std::string> kStoreUrl{"URL", ParseOptionalUrl, FormatText};
constexpr ValueType<EtcdRetention> kRetention{"AMOUNT", ParseRetention, FormatRetention};
constexpr ValueType<bool> kSwitch{"", ParseBoolean, FormatBoolean};
constexpr ValueType<std::uint64_t> kCount{
    "N", [](std::string_view text) { return ParseCount(text, kSettingCountMax); },
    [](std::uint64_t count) { return std::to_string(count); }};

constexpr std::pair<std::string_view, net::ClientCertificates> kClientCertificates[] = {
    {"ignored", net::ClientCertificates::kIgnored},
    {"optional", net::ClientCertificates::kOptional},
    {"required", net::ClientCertificates::kRequired}};
constexpr std::pair<std::string_view, net::TlsVersion> kTlsVersions[] = {
    {"TLS1.2", net::TlsVersion::k12}, {"TLS1.3", net::TlsVersion::k13}};
constexpr std::pair<std::string_view, net::LogLevel> kLogLevels[] = {
    {"info", net::LogLevel::kInfo},
    {"warning", net::LogLevel::kWarning},
    {"error", net::LogLevel::kError}};
constexpr std::pair<std::string_view, Bootstrap> kBootstraps[] = {
    {"first", Bootstrap::kFirst}, {"majority", Bootstrap::kMajority}};
constexpr std::pair<std::string_view, ClusterState> kClusterStates[] = {
    {"new", ClusterState::kNew}, {"existing", ClusterState::kExisting}};
constexpr std::pair<std::string_view, Durability> kDurabilities[] = {
    {"disk", Durability::kDisk}, {"process", Durability::kProcess}};

// An enum, given the names of its values.
template <const auto& Names, typename Value = decltype(Names[0].second)>
ValueType<Value> Choice(std::string_view placeholder) {
  const auto parse = [](std::string_view text) -> Result<Value> {
    std::string known;
    for (const auto& [name, value] : Names) {
      if (name == text) {
        return value;
      }
      known += (known.empty() ? "" : ", ") + std::string(name);
    }
    return InvalidInput(text, "one of " + known);
  };
  const auto format = [](Value value) {
    const auto found = std::ranges::find(Names, value, &std::pair<std::string_view, Value>::second);
    return std::string(found == std::end(Names) ? "" : found->first);
  };
  return {placeholder, parse, format};
}

// `path` is the chain of member pointers from Config to the setting's field.
template <typename Value, typename... Member>
Setting Define(std::string_view name, ValueType<Value> type, std::string_view about,
               Member... path) {
  const auto set = [type, path...](Config& config, std::string_view text) -> Result<void> {
    FIRN_TRY_ASSIGN(const Value value, type.parse(text));
    auto& field = (config.*....*path);
    field = static_cast<std::remove_reference_t<decltype(field)>>(value);
    return {};
  };
  const auto get = [type, path...](const Config& config) {
    return type.format(static_cast<Value>((config.*....*path)));
  };
  return {name, type.placeholder, about, set, get, type.is_secret};
}

// Makes the limit of writes optional. If it is set, it also replaces the default limit of reads.
Setting WithReadLimit(Setting setting) {
  setting.set = [set_writes = setting.set](Config& config, std::string_view text) -> Result<void> {
    constexpr std::size_t kReadOperationsMax = 59'000;
    FIRN_TRY(set_writes(config, text.empty() ? "0" : text));
    Limits& limits = config.limits;
    limits.batch_operations_max = text.empty()
                                      ? Limits().batch_operations_max
                                      : std::min(limits.write_operations_max, kReadOperationsMax);
    return {};
  };
  setting.get = [get = setting.get](const Config& config) {
    return config.limits.write_operations_max == 0 ? std::string() : get(config);
  };
  return setting;
}

// Gives a row of the engine's table its place among the settings.
Setting EngineOption(std::string_view name) { return SettingOf(*FindOptionRow(name)); }

// Adds the rows that have no place of their own, before the settings of the Raft log.
std::vector<Setting> WithOtherEngineOptions(std::span<const Setting> placed) {
  std::vector<Setting> all(placed.begin(), placed.end());
  for (const OptionRow& row : OptionTable()) {
    if (!row.setting.empty() && std::ranges::count(placed, row.setting, &Setting::name) == 0) {
      all.insert(std::ranges::find(all, "log-segment", &Setting::name), SettingOf(row));
    }
  }
  return all;
}

}  // namespace

std::span<const Setting> Settings() {
  static const std::vector<Setting> placed = {
      Define("data", kDirectory, "Data directory; created if missing", &Config::data),
      Define("listen", kAddressOrSocket,
             "Address for clients, or unix:///PATH for a local server; port 0 picks a free port",
             &Config::listen),
      Define("peer-listen", kEndpoints, "Addresses for other members", &Config::peer_listen),
      Define("http-listen", kPageAddress,
             "Address for metrics and status pages, with TLS if prefixed with https://; empty "
             "disables them",
             &Config::http_listen),
      Define("etcd-listen", kEndpoints,
             "Addresses for the etcd API, without TLS if prefixed with http:// or unix://; empty "
             "disables it",
             &Config::etcd_listen),
      Define("etcd-http-listen", kEndpoints,
             "Separate addresses for the etcd API's JSON, health checks and metrics",
             &Config::etcd_http_listen),
      Define("etcd-gateway", kSwitch, "Serve the etcd API as JSON too", &Config::etcd_gateway),
      Define("etcd-metrics-listen", kMetricsUrls,
             "Additional URLs that serve only etcd's metrics and health probes",
             &Config::etcd_metrics_listen),
      Define("advertise", kAddress, "Client address to advertise; defaults to --listen",
             &Config::advertise),
      Define("peer-advertise", kAddressOrSocket,
             "Peer address to advertise; defaults to --peer-listen", &Config::peer_advertise),
      Define("etcd-advertise", kEndpoints,
             "etcd API addresses to advertise; defaults to --etcd-listen", &Config::etcd_advertise),
      Define("etcd-retention", kRetention,
             "etcd history to keep, in revisions (10000) or time (1h); empty disables automatic "
             "compaction",
             &Config::etcd_retention),
      Define("etcd-auth-token", kTokenType,
             "Auth token type: simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m",
             &Config::etcd_auth_token),
      Define("etcd-token-ttl", kDuration,
             "Time after its last use at which a simple auth token expires; 0s disables expiry",
             &Config::etcd_token_ttl),
      Define("etcd-quota", kBytes,
             "Size of etcd's data that raises the NOSPACE alarm; 0 disables the quota",
             &Config::limits, &Limits::etcd_quota_bytes),
      Define("etcd-progress", kDuration,
             "Interval between progress notifications on idle etcd watches",
             &Config::etcd_progress),
      Define("join", kAddressList,
             "Client addresses of the cluster's nodes; give all nodes the same list, and "
             "--bootstrap majority",
             &Config::join),
      Define("bootstrap", Choice<kBootstraps>("RULE"),
             "Who may create a cluster: majority, for a majority of --join, or first, for its "
             "first node, which risks a second cluster after a lost disk. With first, a first node "
             "with an empty disk creates a cluster if the other nodes are silent for five seconds. "
             "That suits deployments that start one node after the other, but the new cluster has "
             "no data and no users. You can change a running cluster to majority node by node",
             &Config::bootstrap),
      Define("join-token", kSecret,
             "Root token for joining, instead of --join-token-file; not allowed as a flag",
             &Config::join_token),
      Define("join-token-file", kFile,
             "Root token for joining a cluster with auth enabled and no peer TLS; overrides "
             "FIRN_JOIN_TOKEN",
             &Config::join_token_file),
      Define("learner", kSwitch, "Join as a non-voting member", &Config::learner),
      Define("name", kMemberName, "This member's name in --initial-cluster and etcd's member list",
             &Config::name),
      Define("initial-cluster", kMemberList,
             "Names and peer URLs of all members, instead of --join", &Config::initial_cluster),
      Define("initial-cluster-state", Choice<kClusterStates>("STATE"),
             "new to create the cluster, or existing to join it after `etcdctl member add`",
             &Config::initial_cluster_state),
      Define("initial-cluster-token", kMemberName,
             "Only members with the same token form a cluster", &Config::initial_cluster_token),
      Define("discovery-srv", kDomain,
             "Domain whose DNS SRV records list all members, instead of --initial-cluster",
             &Config::discovery_srv),
      Define("discovery-srv-name", kMemberName,
             "Suffix of the service that --discovery-srv looks up", &Config::discovery_srv_name),
      Define("ready-file", kFile,
             "Write the bound addresses to this JSON file once serving. The file has no secrets "
             "and stays readable, so put it outside the data directory",
             &Config::ready_file),
      Define("log-level", Choice<kLogLevels>("LEVEL"),
             "Minimum log level: info, warning or error; reloaded on SIGHUP", &Config::log_level),
      Define("drain", kDuration, "Grace period for in-flight requests at shutdown", &Config::drain),

      Define("insecure", kSwitch,
             "Allow non-loopback addresses without TLS, and admit every caller until "
             "authentication is enabled",
             &Config::insecure),
      Define("tls-certificate", kFile, "Certificate chain presented to clients; enables TLS",
             &Config::tls, &net::TlsFiles::certificate),
      Define("tls-key", kFile, "Private key for --tls-certificate", &Config::tls,
             &net::TlsFiles::key),
      Define("tls-client-ca", kFile,
             "CA for verifying client certificates, which are then required", &Config::tls,
             &net::TlsFiles::authority),
      Define("tls-client-certificates", Choice<kClientCertificates>("MODE"),
             "Client certificate policy: ignored, optional or required; with --tls-client-ca, the "
             "default is required",
             &Config::client_certificates),
      Define("tls-certificate-users", kSwitch,
             "Authenticate a client as the user in its certificate's common name", &Config::tls,
             &net::TlsFiles::policy, &net::TlsPolicy::names_users),
      Define("tls-crl", kFile, "Revocation list for client certificates", &Config::tls,
             &net::TlsFiles::policy, &net::TlsPolicy::crl),
      Define("tls-allowed-hosts", kNameList,
             "Accept only client certificates for one of these hosts", &Config::tls,
             &net::TlsFiles::policy, &net::TlsPolicy::allowed_hosts),
      Define("tls-min-version", Choice<kTlsVersions>("VERSION"),
             "Minimum for clients: TLS1.2 or TLS1.3", &Config::tls, &net::TlsFiles::policy,
             &net::TlsPolicy::version_min),
      Define("tls-max-version", Choice<kTlsVersions>("VERSION"),
             "Maximum for clients: TLS1.2 or TLS1.3", &Config::tls, &net::TlsFiles::policy,
             &net::TlsPolicy::version_max),
      Define("tls-ciphers", kNameList, "TLS 1.2 cipher suites for clients, by IANA name",
             &Config::tls, &net::TlsFiles::policy, &net::TlsPolicy::ciphers),
      Define("tls-ca", kFile,
             "CA for verifying other nodes' client ports; defaults to the peer and client CAs",
             &Config::server_authority),
      Define("peer-tls-certificate", kFile,
             "Certificate chain presented to peers; enables mutual TLS", &Config::peer_tls,
             &net::TlsFiles::certificate),
      Define("peer-tls-key", kFile, "Private key for --peer-tls-certificate", &Config::peer_tls,
             &net::TlsFiles::key),
      Define("peer-tls-ca", kFile, "CA for verifying peer certificates", &Config::peer_tls,
             &net::TlsFiles::authority),
      Define("peer-tls-crl", kFile, "Revocation list for peer certificates", &Config::peer_tls,
             &net::TlsFiles::policy, &net::TlsPolicy::crl),
      Define("peer-tls-allowed-names", kNameList,
             "Accept only peer certificates with one of these common names", &Config::peer_tls,
             &net::TlsFiles::policy, &net::TlsPolicy::allowed_names),
      Define("peer-tls-allowed-hosts", kNameList,
             "Accept only peer certificates for one of these hosts", &Config::peer_tls,
             &net::TlsFiles::policy, &net::TlsPolicy::allowed_hosts),
      Define("peer-tls-unverified", kSwitch,
             "Encrypt peer traffic without a CA; anyone can then act as a member",
             &Config::peer_tls, &net::TlsFiles::policy, &net::TlsPolicy::trusts_any_issuer),
      Define("peer-listen-plaintext", kSwitch,
             "Use the peer certificate only to dial members that require TLS",
             &Config::peer_listen_plaintext),
      Define("reflection", kSwitch, "Enable gRPC server reflection", &Config::reflection),

      EngineOption("memory_budget_bytes"),
      EngineOption("memtable_bytes"),
      Define("durability", Choice<kDurabilities>("MODE"),
             "What acknowledged writes survive: disk (power loss) or process (server crashes). "
             "With process, a write only has to reach the page caches of a majority. It survives "
             "the loss of a minority of machines, but a cluster-wide power loss can lose about the "
             "last 100 ms. A clean shutdown syncs everything. If a machine restarts without a "
             "clean shutdown, its node does not vote until a leader has refilled its log. If that "
             "happens to a majority, you must recover the cluster",
             &Config::durability),
      EngineOption("compression"),
      EngineOption("auto_compaction"),
      EngineOption("level0_tables_max"),
      EngineOption("background_threads"),
      Define("log-segment", kBytes, "Maximum size of a Raft log segment",
             &Config::log_segment_bytes),
      Define("log-kept", kBytes,
             "Raft log retained for offline members; up to four times as much for slow ones",
             &Config::log_kept_bytes),
      Define("tick", kDuration, "Heartbeat interval", &Config::tick),
      Define("election-ticks", kCount, "Election timeout, in heartbeat intervals",
             &Config::election_ticks),
      Define("leader-lease", kDuration,
             "Time for which a leader answers reads without a quorum, trusting the rates of "
             "clocks; 0 is off, 100ms is typical. This saves a round trip on each linearizable "
             "read, although a follower still asks the leader. Give every member the same lease, "
             "of at least three round trips and at most half the election timeout. A failover "
             "takes at least one lease. Reads can be stale if a virtual machine is paused, or if "
             "one member's clock runs over 10% faster than the leader's",
             &Config::leader_lease),
      Define("workers", kCount,
             "Threads for requests that read from disk; 0 means two per CPU, at least four, or 64 "
             "with "
             "--archive-local-limit",
             &Config::workers),

      Define("archive", kStoreUrl,
             "Archive every write to s3://BUCKET/PREFIX or a directory; members can share it",
             &Config::archive, &ArchiveConfig::url),
      Define("archive-key-file", kFile,
             "Encrypt the archive with the key in this file; give all members the same key",
             &Config::archive, &ArchiveConfig::key_file),
      Define("archive-retention", kPeriod,
             "How far back a restore can go, such as 36h or 30d; older history is deleted, but the "
             "default keeps an archive's longer retention",
             &Config::archive, &ArchiveConfig::retention),
      Define("archive-interval", kDuration,
             "Maximum delay before a write's upload starts; each interval with writes costs one "
             "request",
             &Config::archive, &ArchiveConfig::interval),
      Define("archive-backlog", kBytes,
             "Disk space for writes that await their upload; beyond it, the history gets a gap",
             &Config::archive, &ArchiveConfig::backlog_bytes),
      EngineOption("archive_take_over"),
      Define("archive-local-limit", kBytes,
             "Disk space for the store, without the Raft log, beyond which tables are only in the "
             "archive; 0 keeps all",
             &Config::archive, &ArchiveConfig::local_bytes),

      Define(
          "value-max", kBytes,
          "Maximum value size, up to 64MiB. It must also stay 512KiB below a quarter of --memory",
          &Config::limits, &Limits::value_bytes_max),
      Define("batch-max", kBytes,
             "Maximum size of a write batch, and of the values of a MultiGet. It must stay 512KiB "
             "below a quarter of --memory",
             &Config::limits, &Limits::batch_bytes_max),
      WithReadLimit(Define(
          "batch-operations-max", kCount,
          "Maximum operations per batch, up to 2097152, and keys per MultiGet or Read, up to "
          "59000. By default, --batch-max limits a batch, and a read has at most 10000 keys",
          &Config::limits, &Limits::write_operations_max)),
      Define("etcd-request-max", kBytes,
             "Maximum etcd request size; lowered with a warning to 512KiB below a quarter of "
             "--memory, and to 64MiB",
             &Config::limits, &Limits::etcd_request_bytes_max),
      Define("etcd-operations-max", kCount, "Maximum operations per etcd transaction",
             &Config::limits, &Limits::etcd_operations_max),
      Define("page-max", kBytes, "Maximum scan page size", &Config::limits,
             &Limits::page_bytes_max),
      Define("metadata-max", kBytes, "Maximum gRPC metadata size per request", &Config::limits,
             &Limits::metadata_bytes_max),
      Define("request-memory", kBytes,
             "Memory budget for in-flight requests; raised to fit four maximum-size requests",
             &Config::limits, &Limits::request_memory_bytes),
      Define("connections-max", kCount, "Maximum client connections", &Config::limits,
             &Limits::connections_max),
      Define("connections-per-client-max", kCount,
             "Maximum connections per client address; 0 means 90% of --connections-max",
             &Config::limits, &Limits::connections_per_client_max),
      Define("streams-max", kCount, "Maximum concurrent requests per connection", &Config::limits,
             &Limits::streams_max),
      Define("etcd-streams-max", kCount,
             "Maximum concurrent etcd requests per connection; 0 means no limit",
             &Config::etcd_streams_max),
      Define("scans-max", kCount, "Maximum open scans", &Config::limits, &Limits::scans_max),
      Define("scan-idle", kDuration, "Idle timeout between the pages of a scan", &Config::limits,
             &Limits::scan_idle_max),
  };
  static const std::vector<Setting> all = WithOtherEngineOptions(placed);
  return all;
}

}  // namespace firn::server
