// SPDX-License-Identifier: Apache-2.0
//
// The settings that founding, joining, moving and leaving a cluster depend on.
#pragma once

#include <memory>
#include <string>

#include "net/tls_credentials.h"

namespace firn::cluster {

struct EtcdDirectory;

// A field without a comment holds the server's setting of that name.
struct ClusterSettings {
  std::string data;
  std::string name;
  std::string peer_listen;
  std::string join;
  bool needs_majority = false;  // --bootstrap majority
  std::string join_token;
  std::string join_token_file;
  std::string initial_cluster;
  std::string initial_cluster_token;
  bool is_new_cluster = true;  // --initial-cluster-state
  std::string discovery_srv;
  std::string discovery_srv_name;
  // Both have been loaded.
  net::TlsCredentials tls;
  net::TlsCredentials peer_tls;
  bool peer_port_has_tls = false;  // The advertised peer address requires TLS.
  std::string server_authority;
  bool acts_as_etcd = false;                            // Started by `firn etcd serve`.
  std::shared_ptr<const EtcdDirectory> etcd_directory;  // Set if the node takes etcd's data over.
  // How the user writes these two settings, for messages.
  std::string discovery_srv_spelling;
  std::string peer_advertise_spelling;
  bool learner = false;
  bool has_archive = false;
  bool has_archive_key = false;

  // Whether the node reaches the others through their peer ports alone.
  bool uses_peer_urls() const {
    return !(initial_cluster.empty() && discovery_srv.empty()) && join.empty();
  }
};

}  // namespace firn::cluster
