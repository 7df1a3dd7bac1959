# SPDX-License-Identifier: Apache-2.0
# Finds a moment among the archives of a cluster's members.
firn_part(replica_restore
  SOURCES archive_catalog.cc member_search.cc moment_search.cc
  USES member_archive replica_state archive replica_types wal etcd stores env base)
if(FIRN_TESTS)
  firn_test(replica_restore_test
    SOURCES moment_search_test.cc
    LINKS firn_replica_restore firn_stores_testing)
endif()
