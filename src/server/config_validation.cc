// SPDX-License-Identifier: Apache-2.0
#include "server/config_validation.h"

#include <algorithm>

#include "base/check.h"
#include "base/duration.h"
#include "base/list_items.h"
#include "db/option_table.h"
#include "firn/limits.h"
#include "net/socket_address.h"
#include "replica/command.h"
#include "server/config.h"
#include "server/setting_values.h"

namespace firn::server {

namespace {

constexpr std::size_t kMemoryMin = std::size_t{8} << 20;
constexpr std::size_t kPageMin = std::size_t{1} << 10;

Result<void> CheckTls(const TlsFiles& tls, const std::string& prefix) {
  if (tls.is_on() == tls.key.empty()) {
    return InvalidConfig(prefix + "-certificate and " + prefix + "-key must be set together");
  }
  return {};
}

// A wildcard address cannot be advertised.
Result<void> CheckAdvertisedAddress(const std::string& prefix, const std::string& address,
                                    const std::string& advertised) {
  const std::string host = address.substr(0, address.rfind(':'));
  if (advertised.empty() && (host == "0.0.0.0" || host == "[::]" || host == "*")) {
    return InvalidConfig(prefix + "listen " + address + " is a wildcard address: set " + prefix +
                         "advertise to the address that others should connect to");
  }
  return {};
}

Result<void> CheckEtcdAddresses(const Config& config) {
  for (const std::string& address : ListItems(config.etcd_listen)) {
    FIRN_TRY(CheckAdvertisedAddress("etcd-", StripHttpScheme(address), config.etcd_advertise));
  }
  if (config.etcd_listen.empty() && !config.etcd_http_listen.empty()) {
    return InvalidConfig("etcd-http-listen needs etcd-listen");
  }
  if (!config.tls.is_on() &&
      (config.etcd_listen + config.etcd_http_listen).find("https://") != std::string::npos) {
    return InvalidConfig("an https address for the etcd API needs tls-certificate and tls-key");
  }
  return {};
}

// Rejects restrictions that would have no effect.
Result<void> CheckTlsPolicies(const Config& config) {
  const auto restricts = [](const TlsPolicy& policy) {
    return !(policy.crl + policy.allowed_names + policy.allowed_hosts).empty();
  };
  if (restricts(config.tls.policy) && config.client_certificates == ClientCertificates::kIgnored) {
    return InvalidConfig("tls-crl and tls-allowed-hosts need tls-client-certificates");
  }
  const TlsFiles& peer = config.peer_tls;
  if (peer.is_on() && peer.authority.empty() && !peer.policy.trusts_any_issuer) {
    return InvalidConfig("peer-tls-ca is missing: it is required to verify peer certificates");
  }
  if (peer.policy.trusts_any_issuer && !peer.authority.empty()) {
    return InvalidConfig("peer-tls-unverified and peer-tls-ca exclude each other");
  }
  if (restricts(peer.policy) && (!peer.is_on() || peer.authority.empty())) {
    return InvalidConfig("peer-tls-crl and peer-tls-allowed-* need peer TLS with peer-tls-ca");
  }
  return {};
}

Result<void> CheckLimits(const Config& config) {
  const Limits& limits = config.limits;
  const std::size_t quarter = config.engine.memory_budget_bytes / 4;
  if (config.engine.memory_budget_bytes < kMemoryMin) {
    return InvalidConfig("memory " + FormatBytes(config.engine.memory_budget_bytes) +
                         ": must be at least " + FormatBytes(kMemoryMin));
  }
  if (limits.value_bytes_max > kValueBytesMax || limits.batch_bytes_max > kBatchBytesMax) {
    return InvalidConfig("value-max must be at most " + FormatBytes(kValueBytesMax) +
                         ", and batch-max at most " + FormatBytes(kBatchBytesMax));
  }
  const std::size_t largest = std::max(limits.value_bytes_max, limits.batch_bytes_max);
  if (largest == 0 || largest + kBatchMargin > quarter) {
    return InvalidConfig("value-max " + FormatBytes(limits.value_bytes_max) + " and batch-max " +
                         FormatBytes(limits.batch_bytes_max) + ": must be positive and at least " +
                         FormatBytes(kBatchMargin) + " below a quarter of memory, which is " +
                         FormatBytes(quarter));
  }
  constexpr std::size_t kOperationsMax = kGroupOperationsMax - 1'000;
  if (limits.batch_operations_max == 0 || limits.batch_operations_max > kOperationsMax) {
    return InvalidConfig("batch-operations-max must be between 1 and " +
                         std::to_string(kOperationsMax));
  }
  if (limits.etcd_request_bytes_max == 0 ||
      limits.etcd_request_bytes_max > limits.batch_bytes_max) {
    return InvalidConfig("etcd-request-max " + FormatBytes(limits.etcd_request_bytes_max) +
                         ": must be between 1 and batch-max, which is " +
                         FormatBytes(limits.batch_bytes_max));
  }
  constexpr int kEtcdOperationsMax = 10'000;
  if (limits.etcd_operations_max < 1 || limits.etcd_operations_max > kEtcdOperationsMax) {
    return InvalidConfig("etcd-operations-max must be between 1 and " +
                         std::to_string(kEtcdOperationsMax));
  }
  constexpr std::uint64_t kElectionTicksMin = 5;
  if (config.election_ticks < kElectionTicksMin) {
    return InvalidConfig("election-ticks must be at least " + std::to_string(kElectionTicksMin));
  }
  if (limits.page_bytes_max < kPageMin) {
    return InvalidConfig("page-max must be at least " + FormatBytes(kPageMin));
  }
  if (limits.connections_max < 1 || limits.streams_max < 1 || limits.scans_max < 1) {
    return InvalidConfig("connections-max, streams-max and scans-max must be at least 1");
  }
  return {};
}

// Runs the engine's validation and translates option names to setting names.
Result<void> CheckEngine(Options options) {
  options.wal = false;  // The Raft log replaces the WAL.
  const Result<void> checked = CheckOptions(options);
  if (checked) {
    return {};
  }
  std::string text = checked.error().context;
  for (const auto& [option, setting] :
       {std::pair{"memory_budget_bytes", "memory"}, std::pair{"memtable_bytes", "memtable"},
        std::pair{"level0_tables_max", "level0-tables"},
        std::pair{"background_threads", "background-threads"}}) {
    for (std::size_t at = 0; (at = text.find(option)) != std::string::npos;) {
      text.replace(at, std::string_view(option).size(), setting);
    }
  }
  constexpr std::string_view kOption = "option ";
  return InvalidConfig(text.starts_with(kOption) ? text.substr(kOption.size()) : text);
}

}  // namespace

Result<void> CheckConfig(const Config& config) {
  if (config.data.empty()) {
    return InvalidConfig("data is empty: specify a directory");
  }
  if (config.listen.empty() || config.peer_listen.empty()) {
    return InvalidConfig("listen and peer-listen must be set to host:port");
  }
  FIRN_TRY(CheckAdvertisedAddress("", config.listen, config.advertise));
  FIRN_TRY(CheckAdvertisedAddress("peer-", config.peer_listen, config.peer_advertise));
  FIRN_TRY(CheckEtcdAddresses(config));
  FIRN_TRY(CheckTls(config.tls, "tls"));
  FIRN_TRY(CheckTls(config.peer_tls, "peer-tls"));
  FIRN_TRY(CheckTlsPolicies(config));
  if (config.client_certificates != ClientCertificates::kIgnored &&
      (!config.tls.is_on() || config.tls.authority.empty())) {
    return InvalidConfig(
        "tls-client-certificates needs tls-certificate, tls-key and tls-client-ca");
  }
  constexpr std::chrono::milliseconds kProgressMin{100};
  if (config.etcd_progress < kProgressMin) {
    return InvalidConfig("etcd-progress " + FormatDuration(config.etcd_progress) +
                         ": must be at least " + FormatDuration(kProgressMin));
  }
  constexpr std::chrono::milliseconds kTickMin{5};
  constexpr std::chrono::milliseconds kTickMax{5'000};
  if (config.tick < kTickMin || config.tick > kTickMax) {
    return InvalidConfig("tick " + FormatDuration(config.tick) + ": must be from " +
                         FormatDuration(kTickMin) + " to " + FormatDuration(kTickMax));
  }
  FIRN_TRY(CheckLimits(config));
  return CheckEngine(config.engine);
}

}  // namespace firn::server
