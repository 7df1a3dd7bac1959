# SPDX-License-Identifier: Apache-2.0
# A member's keys, and blocking access to its replica.
find_package(OpenSSL REQUIRED)
firn_part(cluster_member
  SOURCES blocking_replica.cc node_keys.cc node_proof.cc status_queries.cc
  USES replica db replica_types net wal tls env base
  LINKS firn_messages OpenSSL::Crypto PRECOMPILED rpc)
