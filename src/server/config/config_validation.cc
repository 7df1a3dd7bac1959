// SPDX-License-Identifier: Apache-2.0
#include "server/config/config_validation.h"

#include <algorithm>
#include <optional>

#include "base/check.h"
#include "base/duration.h"
#include "base/list_items.h"
#include "base/text/byte_size.h"
#include "db/option_table.h"
#include "firn/limits.h"
#include "net/endpoint.h"
#include "replica/types/wide_commits.h"
#include "server/config/config.h"
#include "server/config/setting_values.h"

namespace firn::server {

namespace {

constexpr std::size_t kPageMin = std::size_t{1} << 10;

Result<void> CheckTls(const net::TlsFiles& tls, const std::string& prefix) {
  if (tls.is_on() == tls.key.empty()) {
    return InvalidConfig("{" + prefix + "-certificate} and {" + prefix +
                         "-key} must be set together");
  }
  return {};
}

// A wildcard address cannot be advertised.
Result<void> CheckAdvertisedAddress(const std::string& prefix, const std::string& address,
                                    const std::string& advertised) {
  if (advertised.empty() && net::IsWildcard(net::ParseEndpoint(address).address)) {
    return InvalidConfig("{" + prefix + "listen} " + address + " is a wildcard address: set {" +
                         prefix + "advertise} to the address that others should connect to");
  }
  return {};
}

Result<void> CheckEtcdAddresses(const Config& config) {
  for (const std::string& address : ListItems(config.etcd_listen)) {
    FIRN_TRY(CheckAdvertisedAddress("etcd-", address, config.etcd_advertise));
  }
  if (config.etcd_listen.empty() && !config.etcd_http_listen.empty()) {
    return InvalidConfig("{etcd-http-listen} needs {etcd-listen}");
  }
  if (!config.tls.is_on() &&
      net::HasTlsEndpoint(config.etcd_listen + "," + config.etcd_http_listen)) {
    return InvalidConfig("an https address for the etcd API needs {tls-certificate} and {tls-key}");
  }
  return {};
}

Result<void> CheckPeerAddresses(const Config& config) {
  const std::vector<std::string> addresses = ListItems(config.peer_listen);
  for (const std::string& address : addresses) {
    FIRN_TRY(CheckAdvertisedAddress("peer-", address, config.peer_advertise));
  }
  if (!config.peer_tls.is_on() && net::HasTlsEndpoint(config.peer_listen)) {
    return InvalidConfig("an https address in {peer-listen} needs {peer-tls-certificate}");
  }
  if (config.peer_port_has_tls() &&
      std::ranges::all_of(addresses, &net::Endpoint::is_plaintext, net::ParseEndpoint)) {
    return InvalidConfig(
        "no address in {peer-listen} uses TLS: change a scheme, or set {peer-listen-plaintext}");
  }
  if (!config.discovery_srv.empty() && !(config.initial_cluster + config.join).empty()) {
    return InvalidConfig(std::string("{discovery-srv} and ") +
                         (config.join.empty() ? "{initial-cluster}" : "{join}") +
                         " both list the members: remove one of them");
  }
  return {};
}

// Rejects restrictions that would have no effect.
Result<void> CheckTlsPolicies(const Config& config) {
  const auto restricts = [](const net::TlsPolicy& policy) {
    return !(policy.crl + policy.allowed_names + policy.allowed_hosts).empty();
  };
  if (restricts(config.tls.policy) &&
      config.client_certificates == net::ClientCertificates::kIgnored) {
    return InvalidConfig(
        std::string(config.tls.policy.crl.empty() ? "{tls-allowed-hosts}" : "{tls-crl}") +
        " needs {tls-client-certificates}");
  }
  const net::TlsFiles& peer = config.peer_tls;
  if (peer.is_on() && peer.authority.empty() && !peer.policy.trusts_any_issuer) {
    return InvalidConfig("{peer-tls-ca} is missing: it is required to verify peer certificates");
  }
  if (peer.policy.trusts_any_issuer && !peer.authority.empty()) {
    return InvalidConfig("{peer-tls-unverified} and {peer-tls-ca} exclude each other");
  }
  if (restricts(peer.policy) && (!peer.is_on() || peer.authority.empty())) {
    return InvalidConfig(
        "{peer-tls-crl}, {peer-tls-allowed-names} and {peer-tls-allowed-hosts} need peer TLS with "
        "{peer-tls-ca}");
  }
  return {};
}

Result<void> CheckWriteSize(const Config& config, const std::string& setting, std::size_t bytes,
                            std::size_t bytes_max) {
  const std::size_t quarter = config.engine.memory_budget_bytes / 4;
  if (bytes > bytes_max) {
    return InvalidConfig(setting + " must be at most " + text::ExactSize(bytes_max));
  }
  if (bytes + kBatchMargin > quarter) {
    return InvalidConfig(setting + " " + text::ExactSize(bytes) + ": must be at least " +
                         text::ExactSize(kBatchMargin) + " below a quarter of {memory}, which is " +
                         text::ExactSize(quarter));
  }
  return {};
}

Result<void> CheckLimits(const Config& config) {
  const Limits& limits = config.limits;
  if (config.engine.memory_budget_bytes < kMemoryMin) {
    return InvalidConfig("{memory} " + text::ExactSize(config.engine.memory_budget_bytes) +
                         ": must be at least " + text::ExactSize(kMemoryMin));
  }
  FIRN_TRY(CheckWriteSize(config, "{value-max}", limits.value_bytes_max, kValueBytesMax));
  FIRN_TRY(CheckWriteSize(config, "{batch-max}", limits.batch_bytes_max, kBatchBytesMax));
  if (limits.value_bytes_max == 0 && limits.batch_bytes_max == 0) {
    return InvalidConfig("{value-max} or {batch-max} must be positive");
  }
  if (limits.batch_operations_max == 0 || limits.write_operations_max > kWideOperationsMax) {
    return InvalidConfig("{batch-operations-max} must be between 1 and " +
                         std::to_string(kWideOperationsMax));
  }
  for (const auto& [setting, is_zero] :
       {std::pair{"{etcd-request-max}", limits.etcd_request_bytes_max == 0},
        {"{etcd-operations-max}", limits.etcd_operations_max < 1},
        {"{connections-max}", limits.connections_max < 1},
        {"{streams-max}", limits.streams_max < 1},
        {"{scans-max}", limits.scans_max < 1}}) {
    if (is_zero) {
      return InvalidConfig(std::string(setting) + " must be at least 1");
    }
  }
  constexpr std::uint64_t kElectionTicksMin = 5;
  if (config.election_ticks < kElectionTicksMin) {
    return InvalidConfig("{election-ticks} must be at least " + std::to_string(kElectionTicksMin));
  }
  // A longer lease would delay elections beyond their timeout.
  const std::chrono::duration<double, std::milli> tick = config.tick;
  const auto lease_max = std::chrono::floor<std::chrono::milliseconds>(
      std::min<decltype(tick)>(tick * config.election_ticks / 2, std::chrono::minutes(1)));
  if (config.leader_lease > lease_max) {
    return InvalidConfig("{leader-lease} must be at most " + FormatDuration(lease_max) +
                         ": half of {tick} times {election-ticks}, up to a minute");
  }
  if (limits.page_bytes_max < kPageMin) {
    return InvalidConfig("{page-max} must be at least " + text::ExactSize(kPageMin));
  }
  return {};
}

Result<void> CheckArchive(const ArchiveConfig& archive) {
  constexpr std::size_t kLocalMin = std::size_t{1} << 20;
  if (archive.local_bytes != 0 && (archive.url.empty() || archive.local_bytes < kLocalMin)) {
    return InvalidConfig("archive-local-limit needs archive, and must be at least " +
                         text::ExactSize(kLocalMin));
  }
  if (archive.interval < std::chrono::milliseconds(10) ||
      archive.interval > std::chrono::hours(1)) {
    return InvalidConfig("archive-interval must be from 10ms to 1h");
  }
  if (archive.retention < std::chrono::seconds(1) ||
      archive.retention > std::chrono::days(36'500)) {
    return InvalidConfig("archive-retention must be from 1s to 36500d");
  }
  return {};
}

Result<void> CheckEngine(const Config& config) {
  Options options = config.engine;
  options.wal = false;  // The Raft log replaces the WAL.
  const std::optional<OptionProblem> problem = FindOptionProblem(options, config.extended);
  if (!problem) {
    return {};
  }
  const OptionRow& row = *problem->row;
  const std::string name =
      row.setting.empty() ? std::string(row.name) : "{" + std::string(row.setting) + "}";
  return InvalidConfig(name + " " + problem->predicate);
}

// The message has its settings in braces.
Result<void> CheckSettings(const Config& config) {
  if (config.data.empty()) {
    return InvalidConfig("{data} is empty: specify a directory");
  }
  if (config.listen.empty() || ListItems(config.peer_listen).empty()) {
    return InvalidConfig("{listen} and {peer-listen} must be set to host:port");
  }
  // Only members that have peer URLs do without each other's client ports.
  if (net::UnixPathOf(config.listen) && !config.join.empty()) {
    return InvalidConfig("set {listen} to host:port: a Unix socket excludes {join}");
  }
  FIRN_TRY(CheckAdvertisedAddress("", config.listen, config.advertise));
  FIRN_TRY(CheckPeerAddresses(config));
  FIRN_TRY(CheckEtcdAddresses(config));
  FIRN_TRY(CheckTls(config.tls, "tls"));
  FIRN_TRY(CheckTls(config.peer_tls, "peer-tls"));
  FIRN_TRY(CheckTlsPolicies(config));
  if (config.client_certificates != net::ClientCertificates::kIgnored &&
      (!config.tls.is_on() || config.tls.authority.empty())) {
    return InvalidConfig(
        config.tls.authority.empty()
            ? "{tls-client-certificates} needs {tls-certificate}, {tls-key} and {tls-client-ca}"
            : "{tls-client-ca} needs {tls-certificate} and {tls-key}");
  }
  constexpr std::chrono::milliseconds kProgressMin{100};
  if (config.etcd_progress < kProgressMin) {
    return InvalidConfig("{etcd-progress} " + FormatDuration(config.etcd_progress) +
                         ": must be at least " + FormatDuration(kProgressMin));
  }
  constexpr std::chrono::milliseconds kTickMin{5};
  constexpr std::chrono::milliseconds kTickMax{5'000};
  if (config.tick < kTickMin || config.tick > kTickMax) {
    return InvalidConfig("{tick} " + FormatDuration(config.tick) + ": must be from " +
                         FormatDuration(kTickMin) + " to " + FormatDuration(kTickMax));
  }
  FIRN_TRY(CheckLimits(config));
  FIRN_TRY(CheckArchive(config.archive));
  return CheckEngine(config);
}

}  // namespace

std::string SpellSettings(const Config& config, const std::string& message) {
  return SpellNames(message, [&](const std::string& setting) { return config.NameOf(setting); });
}

bool IsLocalServer(const Config& config) {
  return net::UnixPathOf(config.listen) && (config.initial_cluster + config.discovery_srv).empty();
}

Result<void> CheckConfig(const Config& config) {
  const Result<void> checked = CheckSettings(config);
  return checked ? checked : InvalidConfig(SpellSettings(config, checked.error().context));
}

}  // namespace firn::server
