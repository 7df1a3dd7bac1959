# SPDX-License-Identifier: Apache-2.0
# The storage semantics of the etcd API, without its wire protocol.
firn_part(etcd
  SOURCES auth.cc bolt_reader.cc bolt_writer.cc command.cc event_reader.cc import.cc key_counts.cc
    lessor.cc range.cc row_reader.cc rows.cc store.cc txn.cc watch_hub.cc watcher_index.cc
    watcher_queue.cc watched_ranges.cc permission_index.cc keyspace_grant.cc
  USES format env base)
if(FIRN_TESTS)
  firn_test(etcd_test
    SOURCES auth_test.cc bolt_round_trip_test.cc import_test.cc key_counts_test.cc
      lessor_test.cc range_test.cc store_test.cc
      txn_test.cc watch_hub_test.cc watcher_index_test.cc
    LINKS firn_etcd)
endif()
