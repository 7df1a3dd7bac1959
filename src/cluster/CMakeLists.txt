# SPDX-License-Identifier: Apache-2.0
# Connects the membership machine to a server's ports and threads.
firn_part(cluster
  SOURCES addresses_file.cc client_port_caller.cc node_membership.cc peer_port.cc
    server_addresses.cc srv_discovery.cc
  USES membership cluster_member replica takeover replica_node peer replica_types client rpc net tls
    env base PRECOMPILED rpc)
