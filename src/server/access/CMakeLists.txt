# SPDX-License-Identifier: Apache-2.0
# Who a caller is, and what it may do.
find_package(OpenSSL REQUIRED)
firn_part(access
  SOURCES access.cc access_control.cc access_guard.cc access_log.cc access_query.cc credentials.cc
    idle_tokens.cc jwt.cc user_token.cc
  USES member cluster_member replica replica_state db db_read rpc net etcd tls wal env base json
  LINKS OpenSSL::Crypto PRECOMPILED rpc)
