// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd/etcd_flag_table.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string_view>

#include "base/check.h"
#include "base/list_items.h"
#include "cli/etcd/go_flag_values.h"
#include "net/endpoint.h"
#include "server/config/setting_values.h"
#include "server/config/settings.h"

namespace firn::cli {

namespace {

// Each As… function converts a flag's value into a setting's, or into "" to keep the default.

template <std::int64_t Max = INT64_MAX>
Result<std::string> AsLimit(const std::string& text) {
  FIRN_TRY_ASSIGN(const std::int64_t number, ParseGoInteger(text));
  return number > 0 ? std::to_string(std::min(number, Max)) : "";
}

Result<std::string> AsSeconds(const std::string& text) {
  FIRN_TRY_ASSIGN(const std::string seconds, AsLimit(text));
  return seconds.empty() ? "" : seconds + "s";
}

// The configuration file has nanoseconds without a unit.
Result<std::string> AsProgressInterval(const std::string& text) {
  constexpr std::int64_t kMillisecondsMin = 100;
  FIRN_TRY_ASSIGN(const std::int64_t interval,
                  ParseGoDuration(ParseGoInteger(text) ? text + "ns" : text));
  return interval == 0 ? "" : std::to_string(std::max(interval, kMillisecondsMin)) + "ms";
}

Result<std::string> AsLogLevel(const std::string& text) {
  if (IsAmong(text, "dpanic panic fatal")) {
    return std::string("error");
  }
  return text == "debug" ? "info" : text == "warn" ? "warning" : text;
}

Result<std::string> AsDurability(const std::string& skips_sync) {
  return std::string(skips_sync == "true" ? "process" : "disk");
}

Result<std::string> AsUrls(const std::string& text) {
  for (const std::string& url : ListItems(text)) {
    FIRN_TRY(server::CheckUrl(url));
  }
  return text;
}

// Go listens on both IPv4 and IPv6 for any wildcard.
Result<std::string> AsListenUrls(const std::string& text) {
  std::string urls = text;
  for (const std::string_view wildcard : {"//0.0.0.0:", "//[::]:", "//:"}) {
    for (std::size_t at = 0; (at = urls.find(wildcard)) != std::string::npos;) {
      urls.replace(at, wildcard.size(), "//*:");
    }
  }
  return AsUrls(urls);
}

// The others reach the membership through --initial-cluster or `etcdctl member add`.
Result<std::string> AsFirstAddress(const std::string& text) {
  FIRN_TRY(AsUrls(text));
  const std::vector<std::string> urls = ListItems(text);
  return urls.empty() ? "" : net::ParseEndpoint(urls.front()).address;
}

}  // namespace

std::span<const EtcdFlags> EtcdFlagTable() {
  using enum EtcdFlags::Treatment;
  static constexpr EtcdFlags kTable[] = {
      {kSetting, "name", "name"},
      {kSetting, "data-dir", "data"},
      {kSetting, "listen-client-urls", "etcd-listen", AsListenUrls},
      {kSetting, "listen-client-http-urls", "etcd-http-listen", AsListenUrls},
      {kSetting, "advertise-client-urls", "etcd-advertise", AsUrls},
      {kSetting, "listen-metrics-urls", "etcd-metrics-listen", AsListenUrls},
      {kSetting, "listen-peer-urls", "peer-listen", AsListenUrls},
      {kSetting, "initial-advertise-peer-urls", "peer-advertise", AsFirstAddress},
      {kSetting, "initial-cluster", "initial-cluster"},
      {kSetting, "initial-cluster-state", "initial-cluster-state"},
      {kSetting, "initial-cluster-token", "initial-cluster-token"},
      {kSetting, "discovery-srv", "discovery-srv"},
      {kSetting, "discovery-srv-name", "discovery-srv-name"},
      {kSetting, "quota-backend-bytes", "etcd-quota", AsLimit<>},
      {kSetting, "max-request-bytes", "etcd-request-max", AsLimit<>},
      {kSetting, "max-txn-ops", "etcd-operations-max", AsLimit<1'000'000'000>},
      {kSetting, "max-concurrent-streams", "etcd-streams-max", AsLimit<1'000'000>},
      {kSetting, "watch-progress-notify-interval", "etcd-progress", AsProgressInterval},
      {kSetting, "enable-grpc-gateway?", "etcd-gateway"},
      {kSetting, "auth-token", "etcd-auth-token"},
      {kSetting, "auth-token-ttl", "etcd-token-ttl", AsSeconds},
      {kSetting, "log-level", "log-level", AsLogLevel},
      {kSetting, "unsafe-no-fsync?", "durability", AsDurability},
      {kSetting, "cert-file", "tls-certificate"},
      {kSetting, "key-file", "tls-key"},
      {kSetting, "trusted-ca-file", "tls-client-ca"},
      {kSetting, "client-cert-auth?", "tls-certificate-users"},
      {kSetting, "client-crl-file", "tls-crl"},
      {kSetting, "client-cert-allowed-hostname", "tls-allowed-hosts"},
      {kSetting, "cipher-suites", "tls-ciphers"},
      {kSetting, "tls-min-version", "tls-min-version"},
      {kSetting, "tls-max-version", "tls-max-version"},
      {kSetting, "peer-cert-file", "peer-tls-certificate"},
      {kSetting, "peer-key-file", "peer-tls-key"},
      {kSetting, "peer-trusted-ca-file", "peer-tls-ca"},
      {kSetting, "peer-crl-file", "peer-tls-crl"},
      {kSetting, "peer-cert-allowed-cn", "peer-tls-allowed-names"},
      {kSetting, "peer-cert-allowed-hostname", "peer-tls-allowed-hosts"},

      {kCombined,
       "version? dry-run? config-file heartbeat-interval election-timeout auto-compaction-mode "
       "auto-compaction-retention auto-tls? peer-auto-tls? peer-client-cert-auth? "
       "peer-client-cert-file peer-client-key-file force-new-cluster?"},

      {kIgnored,
       "backend-batch-interval backend-batch-limit backend-bbolt-freelist-type memory-mlock? "
       "bootstrap-defrag-threshold-megabytes compaction-batch-limit compaction-sleep-interval "
       "stop-grpc-service-on-defrag? txn-mode-write-with-shared-buffer?",
       "Firn does not store its data in bbolt"},
      {kIgnored, "wal-dir snapshot-count snapshot-catchup-entries max-snapshots max-wals",
       "the Raft log is in the data directory, and --firn-log-kept limits its size"},
      {kIgnored,
       "initial-corrupt-check? corrupt-check-time compact-hash-check-enabled? "
       "compact-hash-check-time",
       "checksums and consistency checks are always on"},
      {kIgnored,
       "feature-gates pre-vote? initial-election-tick-advance? strict-reconfig-check? max-learners "
       "enable-lease-checkpoint? enable-lease-checkpoint-persist? downgrade-check-time "
       "wait-cluster-ready-timeout next-cluster-version-compatible? grpc-keepalive-min-time "
       "grpc-keepalive-interval grpc-keepalive-timeout raft-read-timeout raft-write-timeout "
       "socket-reuse-port? socket-reuse-address? set-member-localaddr? metrics",
       "this is not configurable in Firn"},
      {kIgnored,
       "logger log-outputs log-output log-format log-package-levels debug? enable-log-rotation? "
       "log-rotation-config-json warning-apply-duration warning-unary-request-duration",
       "Firn logs lifecycle events as text to standard error"},
      {kIgnored,
       "enable-pprof? enable-distributed-tracing? distributed-tracing-address "
       "distributed-tracing-service-name distributed-tracing-instance-id "
       "distributed-tracing-sampling-rate",
       "Firn has neither pprof nor tracing"},
      {kIgnored,
       "enable-v2? enable-v2v3 v2-deprecation proxy-failure-wait proxy-refresh-interval "
       "proxy-dial-timeout proxy-write-timeout proxy-read-timeout",
       "Firn does not serve the v2 API"},
      {kIgnored,
       "discovery-fallback discovery-proxy discovery-dial-timeout "
       "discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout "
       "discovery-insecure-transport? discovery-insecure-skip-tls-verify? discovery-cert "
       "discovery-key discovery-cacert discovery-user discovery-password",
       "discovery is not in use"},
      {kIgnored, "cors", "requests from web pages on other origins are always rejected"},
      {kIgnored, "client-cert-file client-key-file", "the JSON gateway needs no certificate"},
      {kIgnored, "self-signed-cert-validity", "certificates are generated at every start"},
      {kIgnored, "peer-skip-client-san-verification?",
       "a peer's certificate must name its advertised host, not its source address"},

      {kUnsupported, "discovery discovery-token discovery-endpoints",
       "list the members in {initial-cluster}, or in DNS for {discovery-srv}"},
      {kUnsupported, "proxy", "connect clients to the members directly", Verbatim, "off"},
      {kUnsupported, "host-whitelist", "Firn does not filter by the Host header; use TLS", Verbatim,
       "*"},
      {kUnsupported, "bcrypt-cost", "passwords are hashed with cost 10", Verbatim,
       "4 5 6 7 8 9 10"},
      {kUnsupported, "client-cert-allowed-cn", "use allowed host names, or users and roles"},
  };
  return kTable;
}

std::optional<KnownFlag> FindEtcdFlag(std::string name) {
  if (constexpr std::string_view kOld = "experimental-"; name.starts_with(kOld)) {
    name.erase(0, kOld.size());
  }
  for (const EtcdFlags& row : EtcdFlagTable()) {
    const bool is_boolean = IsAmong(name + "?", row.names);
    if (is_boolean || (IsAmong(name, row.names) && !name.ends_with('?'))) {
      return KnownFlag{name, &row, is_boolean};
    }
  }
  for (const server::Setting& setting : server::Settings()) {
    if (name == std::string(kNativeFlagPrefix).append(setting.name)) {
      return KnownFlag{name, nullptr, setting.placeholder.empty()};
    }
  }
  return std::nullopt;
}

}  // namespace firn::cli
