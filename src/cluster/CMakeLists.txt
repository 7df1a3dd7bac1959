# SPDX-License-Identifier: Apache-2.0
# Founding, joining, moving and leaving a cluster.
firn_part(cluster
  SOURCES addresses_file.cc bootstrap.cc claims.cc cluster_client.cc founding_rules.cc
    initial_cluster.cc initial_members.cc join_completion.cc join_file.cc membership_reconciler.cc
    moved_members.cc peer_calls.cc server_addresses.cc srv_discovery.cc takeover_founder.cc
  USES cluster_member replica takeover replica_node replica_state db peer replica_types client rpc
    net tls env raft base PRECOMPILED rpc)
