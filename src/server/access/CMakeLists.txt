# SPDX-License-Identifier: Apache-2.0
# Who a caller is, and what it may do.
find_package(OpenSSL REQUIRED)
firn_part(access
  SOURCES access.cc access_control.cc access_guard.cc access_log.cc access_query.cc credentials.cc
    jwt.cc node_keys.cc node_proof.cc user_token.cc
  USES member rpc http net tls replica etcd db json env base
  LINKS OpenSSL::Crypto)
