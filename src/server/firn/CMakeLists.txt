# SPDX-License-Identifier: Apache-2.0
# The client and operator services defined in proto/firn.
find_package(OpenSSL REQUIRED)
firn_part(firn_api
  SOURCES change_pages.cc change_polls.cc change_pushes.cc changes_call.cc client_quota.cc
    cluster_service.cc commit_call.cc follow_call.cc
    database_service.cc database_validation.cc firn_services.cc hold_request.cc keyspace_call.cc
    keyspace_verifier.cc kv_service.cc member_authority.cc open_session_call.cc
    open_snapshots.cc operator_validation.cc page_token.cc pending_write.cc query_reader.cc
    read_call.cc read_encoder.cc request_checker.cc scan_pins.cc scan_plan.cc snapshot_reads.cc
    span_access.cc span_messages.cc storage_service.cc token_owners.cc unchecked_adds.cc
    view_read.cc write_validation.cc exchange_call.cc exchange_commits.cc snapshots_call.cc
  USES service status access member membership cluster_member replica backup server_config usage
    member_archive db db_read db_tree peer replica_state replica_types version net wal etcd format
    env base
  LINKS firn_messages OpenSSL::Crypto PRECOMPILED rpc)
