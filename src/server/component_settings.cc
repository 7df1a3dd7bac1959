// SPDX-License-Identifier: Apache-2.0
#include "server/component_settings.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "base/clock.h"
#include "base/random.h"
#include "env/posix_file_system.h"
#include "env/usable_cpus.h"
#include "net/log.h"
#include "replica/replica_setup.h"

namespace firn::server {

namespace {

// Between passes. The default rate bounds the cost, and a large store takes much longer than this.
constexpr std::chrono::seconds kScrubPause{30};
constexpr std::size_t kWorkersMin = 4;
// A read of a cold table holds its thread for a round trip to the object store.
constexpr std::size_t kWorkersMinWithColdTables = 64;

}  // namespace

NodeSetup NodeSetupOf(const Config& config, const std::shared_ptr<Scheduler>& scheduler) {
  NodeSetup setup;
  setup.environment.files = PosixFileSystem();
  setup.environment.scheduler = scheduler;
  setup.environment.seed = EntropySeed();
  setup.environment.scrub = ScrubOptions{.pause = kScrubPause};
  setup.warn = [](const std::string& what) {
    net::Log(net::LogLevel::kWarning, "damage", {{"what", what}});
  };
  setup.environment.extended = config.extended;
  EnableReserves(setup);
  setup.directory = config.data;
  setup.engine = config.engine;
  setup.durability = config.durability;
  setup.boot_id = BootIdText();
  setup.log_segment_bytes = config.log_segment_bytes;
  setup.log_cache_bytes = std::clamp<std::size_t>(config.log_kept_bytes / 4,
                                                  setup.log_cache_bytes / 4, setup.log_cache_bytes);
  return setup;
}

cluster::ClusterSettings ClusterSettingsOf(const Config& config,
                                           const NodeCertificates& certificates) {
  return {.data = config.data,
          .name = config.name,
          .peer_listen = config.peer_listen,
          .join = config.join,
          .needs_majority = config.bootstrap == Bootstrap::kMajority,
          .join_token = config.join_token,
          .join_token_file = config.join_token_file,
          .initial_cluster = config.initial_cluster,
          .initial_cluster_token = config.initial_cluster_token,
          .is_new_cluster = config.initial_cluster_state == ClusterState::kNew,
          .discovery_srv = config.discovery_srv,
          .discovery_srv_name = config.discovery_srv_name,
          .tls = certificates.for_clients(),
          .peer_tls = certificates.for_peers(),
          .peer_port_has_tls = config.peer_port_has_tls(),
          .server_authority = config.server_authority,
          .acts_as_etcd = config.acts_as_etcd,
          .etcd_directory = config.etcd_directory,
          .discovery_srv_spelling = config.NameOf("discovery-srv"),
          .peer_advertise_spelling = config.NameOf("peer-advertise"),
          .learner = config.learner,
          .has_archive = !config.archive.url.empty(),
          .has_archive_key = !config.archive.url.empty() && !config.archive.key_file.empty()};
}

PeerTransportConfig PeerConfigOf(const Config& config, const net::DescriptorBudget& descriptors) {
  PeerTransportConfig peer_config;
  peer_config.listens_in_plaintext = config.peer_listen_plaintext;
  // Each open connection may cause an outgoing one.
  const std::size_t fifth = std::max<std::size_t>(descriptors.for_peers() / 5, 4);
  peer_config.connections_max = std::min(peer_config.connections_max, 2 * fifth);
  peer_config.handshakes_max = std::min(peer_config.handshakes_max, fifth);
  peer_config.log = [](const std::string& line, bool is_refusal) {
    net::Log(is_refusal ? net::LogLevel::kWarning : net::LogLevel::kInfo, "peers",
             {{"what", line}});
  };
  return peer_config;
}

Result<std::optional<JwtCodec>> JwtCodecOf(const Config& config) {
  Result<std::optional<JwtCodec>> codec = JwtCodec::FromSetting(config.etcd_auth_token);
  if (!codec) {
    return InvalidConfig(config.NameOf("etcd-auth-token") + ": " + codec.error().context);
  }
  return codec;
}

std::size_t WorkerThreadsOf(const Config& config) {
  const std::size_t workers_min =
      config.archive.local_bytes != 0 ? kWorkersMinWithColdTables : kWorkersMin;
  return config.workers != 0 ? config.workers
                             : std::max(workers_min, std::size_t{2} * UsableCpus());
}

const char* DurabilityName(const Config& config) {
  return config.durability == Durability::kDisk ? "disk" : "process";
}

}  // namespace firn::server
