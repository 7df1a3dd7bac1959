# SPDX-License-Identifier: Apache-2.0
# etcd's snapshots and data directories as a source of data. Nothing here changes etcd's files.
find_package(OpenSSL REQUIRED)
firn_part(takeover
  SOURCES bolt_file.cc etcd_conversion.cc etcd_directory.cc etcd_members.cc etcd_records.cc
    etcd_wal.cc member_folder.cc origin_file.cc snapshot_import.cc takeover_rules.cc
  USES replica_node replica_state replica_types etcd env raft base json
  LINKS firn_etcd_messages OpenSSL::Crypto PRECOMPILED rpc)
if(FIRN_TESTS)
  firn_test(takeover_test
    SOURCES etcd_wal_test.cc origin_file_test.cc takeover_rules_test.cc LINKS firn_takeover)
endif()
