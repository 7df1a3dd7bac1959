# SPDX-License-Identifier: Apache-2.0
# The client and operator services defined in proto/firn.
find_package(OpenSSL REQUIRED)
firn_part(firn_api
  SOURCES cluster_service.cc firn_services.cc kv_service.cc member_authority.cc
    operator_validation.cc page_token.cc scan_pins.cc scan_plan.cc snapshot_reads.cc
    storage_service.cc write_validation.cc
  USES service status access member membership cluster_member replica backup server_config usage
    member_archive db db_tree peer replica_types version net wal etcd env base
  LINKS firn_messages OpenSSL::Crypto PRECOMPILED rpc)
