// SPDX-License-Identifier: Apache-2.0
//
// The configuration of a server. settings.h names its fields for users.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "db/tree/extended_options.h"
#include "firn/options.h"
#include "firn/result.h"
#include "net/log.h"
#include "net/tls/tls_settings.h"
#include "server/config/etcd_retention.h"
#include "server/config/limits.h"

namespace firn::cluster {
struct EtcdDirectory;
}  // namespace firn::cluster

namespace firn::server {

enum class Bootstrap : std::uint8_t { kFirst, kMajority };
enum class ClusterState : std::uint8_t { kNew, kExisting };

// How the user writes each setting, if not by its name: "--data-dir", "ETCD_DATA_DIR".
using Spellings = std::map<std::string, std::string, std::less<>>;

struct ArchiveConfig {
  std::string url;       // Empty disables the archive.
  std::string key_file;  // Empty disables encryption.
  std::chrono::milliseconds retention{std::chrono::days(7)};
  bool is_retention_named = false;  // The default never shortens the history of an archive.
  std::chrono::milliseconds interval{1'000};
  std::size_t backlog_bytes = std::size_t{1} << 30;
  std::size_t local_bytes = 0;  // 0 keeps all tables on the disk.
};

struct Config {
  std::string data = "firn-data";
  std::string listen = "127.0.0.1:7101";
  std::string peer_listen = "127.0.0.1:7201";  // Comma-separated.
  std::string http_listen = "127.0.0.1:7301";
  std::string etcd_listen;          // Empty disables the etcd API.
  std::string etcd_metrics_listen;  // Comma-separated URLs.
  // If empty, the listen addresses are advertised.
  std::string advertise;
  std::string peer_advertise;
  std::string etcd_advertise;
  std::string etcd_http_listen;  // If set, etcd_listen serves only gRPC.
  bool etcd_gateway = true;
  std::uint32_t etcd_streams_max = 0;  // Per connection; 0 means no limit.
  std::string etcd_auth_token = "simple";
  std::chrono::milliseconds etcd_token_ttl{std::chrono::hours(12)};
  // Set if the operator has chosen a lifetime, which revokes the tokens that have none. The default
  // cannot, because other members issue such tokens until they are upgraded.
  bool refuses_endless_tokens = false;
  EtcdRetention etcd_retention;
  std::chrono::milliseconds etcd_progress{std::chrono::minutes(10)};
  // Comma-separated node addresses, which may include this node's. If empty, a new directory founds
  // a cluster.
  std::string join;
  Bootstrap bootstrap = Bootstrap::kFirst;
  std::string join_token;       // A root token.
  std::string join_token_file;  // Overrides join_token if set.
  bool learner = false;
  // etcd's way to form a cluster (docs/etcd/operate.md#create-a-cluster). `join` overrides it.
  std::string name;
  std::string initial_cluster;
  ClusterState initial_cluster_state = ClusterState::kNew;
  std::string initial_cluster_token = "etcd-cluster";
  std::string discovery_srv;  // A domain whose SRV records replace initial_cluster.
  std::string discovery_srv_name;
  bool insecure = false;
  net::TlsFiles tls;
  net::ClientCertificates client_certificates = net::ClientCertificates::kIgnored;
  net::TlsFiles peer_tls;
  bool peer_listen_plaintext = false;
  std::string server_authority;  // CA of other servers' client ports. Default: see `tls-ca`.
  std::chrono::milliseconds drain{10'000};
  std::chrono::milliseconds tick{50};
  std::uint64_t election_ticks = 10;
  std::chrono::milliseconds leader_lease{0};
  std::size_t workers = 0;      // Threads; 0 means two per CPU, at least four.
  std::size_t event_loops = 0;  // For each port; 0 means EventLoopsFor. Only tests set it.
  bool reflection = true;
  std::string ready_file;
  net::LogLevel log_level = net::LogLevel::kInfo;
  Durability durability = Durability::kDisk;
  Options engine;
  ExtendedOptions extended;
  std::size_t log_segment_bytes = std::size_t{16} << 20;
  std::size_t log_kept_bytes = std::size_t{64} << 20;
  ArchiveConfig archive;
  Limits limits;
  // Set by `firn etcd serve`: the process reports readiness, reloads and exits as etcd does.
  bool acts_as_etcd = false;
  std::shared_ptr<const cluster::EtcdDirectory>
      etcd_directory;  // Set if the node takes etcd's data over.
  // After a restart, the member's recorded address replaces peer_advertise, which is only a
  // default.
  bool keeps_peer_address = false;
  Spellings spellings;

  // For messages. `prefix` goes before a setting that has no other spelling.
  std::string NameOf(std::string_view setting, std::string_view prefix = "") const {
    const auto found = spellings.find(setting);
    return found == spellings.end() ? std::string(prefix).append(setting) : found->second;
  }
  bool peer_port_has_tls() const { return peer_tls.is_on() && !peer_listen_plaintext; }
};

inline Error InvalidConfig(const std::string& what) { return {ErrorCode::kInvalidArgument, what}; }

}  // namespace firn::server
